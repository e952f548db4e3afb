// The player's buttons and keys, and what they show of the video's state.

const IDLE_MS = 2500; // the buttons hide when nothing has been touched for so long
const LIVE_S = 2; // a picture that is so much older than the buffer requires is not called live
const ICONS = {
  Play: "M7 5v14l12-7z",
  Pause: "M8 5v14M16 5v14",
  Mute: "M4 9v6h4l5 4V5L8 9zM16 9a4 4 0 0 1 0 6M18.5 6.5a8 8 0 0 1 0 11",
  Unmute: "M4 9v6h4l5 4V5L8 9zM16 9.5l5 5M21 9.5l-5 5",
};
const KEYS = { " ": "play", k: "play", m: "mute", l: "live", f: "full" };

const $ = (id) => document.getElementById(id);

let mutedByBrowser = false;

// Starts the video; where the browser allows sound only after a click, without sound, so that the picture need not wait.
export async function play(video) {
  try {
    await video.play();
  } catch (error) {
    if (error.name !== "NotAllowedError" || video.muted) return;
    video.muted = true;
    mutedByBrowser = true;
    await play(video);
  }
}

export function control(video, player) {
  const frame = $("player");
  const actions = {
    play: () => (video.paused ? play(video) : video.pause()),
    mute: () => (video.muted = !video.muted),
    sound: () => (video.muted = false),
    live: () => {
      player.pace.toLive();
      play(video);
    },
    full: () => {
      if (document.fullscreenElement) document.exitFullscreen();
      else if (frame.requestFullscreen) frame.requestFullscreen();
      else video.webkitEnterFullscreen(); // iPhones show only the video itself
    },
  };
  let idle;

  function touched() {
    clearTimeout(idle);
    frame.classList.remove("idle");
    idle = setTimeout(() => frame.classList.toggle("idle", !video.paused), IDLE_MS);
  }

  function label(button, name) {
    $(button).setAttribute("aria-label", name);
    $(button).querySelector("path").setAttribute("d", ICONS[name]);
  }

  function show() {
    label("play", video.paused ? "Play" : "Pause");
    label("mute", video.muted ? "Unmute" : "Mute");
    $("volume").value = video.muted ? 0 : video.volume;
    mutedByBrowser &&= video.muted;
    $("sound").hidden = !mutedByBrowser || !(player.hasSound || (!player.playing && video.readyState));
    $("live").classList.toggle("now", !video.paused && !player.silent && video.readyState > 2 && player.pace.behind < player.pace.buffer + LIVE_S);
  }

  for (const [id, act] of Object.entries(actions)) $(id).addEventListener("click", act);
  video.addEventListener("click", actions.play);
  video.addEventListener("dblclick", actions.full);
  $("volume").addEventListener("input", ({ target }) => Object.assign(video, { volume: target.value, muted: target.value === "0" }));
  document.addEventListener("keydown", (event) => {
    const action = KEYS[event.key];
    if (!action || event.ctrlKey || event.metaKey || event.altKey || event.target.closest("button, input")) return;
    event.preventDefault();
    actions[action]();
  });
  for (const name of ["pointermove", "pointerdown", "keydown"]) document.addEventListener(name, touched);
  for (const name of ["play", "pause", "volumechange", "timeupdate", "waiting"]) video.addEventListener(name, show);
  for (const name of ["tracks", "silent"]) player.addEventListener(name, show);
  touched();
  show();
}
