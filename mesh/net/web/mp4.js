// Reads the fragmented MP4 that nodes send, and writes each track as a file of its own (ISO 14496-12).

const SYNC = 0x02000000; // the flags of a sample at which a decoder can start, and of others
const NON_SYNC = 0x01010000;
const COLUMNS = { duration: 0x100, size: 0x200, flags: 0x400, cts: 0x800 }; // of a `trun`, by their flags
const KINDS = { 1: "video", 2: "audio" }; // by track id

const latin1 = new TextDecoder("latin1");
const view = (bytes) => new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

// Cuts bytes into headers and fragments.
export class Reader {
  #rest = new Uint8Array();
  #tracks = {};

  // Yields `{ tracks }` for a header and `{ samples }` for a fragment, both by kind. A track has its `codec`
  // (RFC 6381), its time `scale` and a `header` of its own. A sample has `dts`, `cts` and `duration` in seconds, `key`
  // and `data`.
  *feed(bytes) {
    const all = joined([this.#rest, bytes]);
    let start = 0;
    for (const { type, end } of boxes(all)) {
      if (type === "ftyp" || type === "moof") continue;
      const whole = all.subarray(start, end);
      start = end;
      if (type === "moov") yield { tracks: (this.#tracks = tracksOf(whole)) };
      if (type === "mdat") yield { samples: samplesOf(whole, this.#tracks) };
    }
    this.#rest = all.subarray(start);
  }
}

// A fragment with these samples of a track. The first one is decoded at `dts`, and each after the one before it.
export function fragment({ id, scale }, dts, samples) {
  const ticks = (seconds) => Math.round(seconds * scale);
  const rows = samples.flatMap(({ duration, data, key, cts }) => [ticks(duration), data.length, key ? SYNC : NON_SYNC, ticks(cts)]);
  const moof = (offset) => box("moof", box("mfhd", u32([0, 1])), box("traf",
    box("tfhd", u32([0x020000, id])),
    box("tfdt", u32([0x01000000, Math.floor(ticks(dts) / 2 ** 32), ticks(dts)])),
    box("trun", u32([0x01000f01, samples.length, offset]), u32(rows))));
  return joined([moof(moof(0).length + 8), box("mdat", joined(samples.map(({ data }) => data)))]);
}

export function joined(parts) {
  const whole = new Uint8Array(parts.reduce((size, part) => size + part.length, 0));
  parts.reduce((at, part) => (whole.set(part, at), at + part.length), 0);
  return whole;
}

function tracksOf(header) {
  const moov = find(header, "moov");
  const tracks = all(moov, "trak").map((trak) => {
    const id = view(find(trak, "tkhd")).getUint32(12);
    const extension = all(find(moov, "mvex"), "trex").find((trex) => view(trex).getUint32(4) === id);
    const own = box("moov", box("mvhd", find(moov, "mvhd")), box("trak", trak), box("mvex", box("trex", extension)));
    return [KINDS[id], {
      id,
      codec: latin1.decode(find(trak, "mdia", "hdlr").subarray(24, -1)),
      scale: view(find(trak, "mdia", "mdhd")).getUint32(12),
      header: joined([box("ftyp", find(header, "ftyp")), own]),
    }];
  });
  return Object.fromEntries(tracks);
}

function samplesOf(fragment, tracks) {
  const found = { video: [], audio: [] };
  for (const traf of all(find(fragment, "moof"), "traf")) {
    const kind = KINDS[view(find(traf, "tfhd")).getUint32(4)];
    const [table, { scale }] = [view(find(traf, "trun")), tracks[kind]];
    const columns = Object.keys(COLUMNS).filter((name) => table.getUint32(0) & COLUMNS[name]);
    let [time, at] = [Number(view(find(traf, "tfdt")).getBigUint64(4)), table.getUint32(8)];
    for (let row = 0; row < table.getUint32(4); row++) {
      const cell = (name, column) => [name, table.getInt32(12 + 4 * (row * columns.length + column))];
      const { duration, size, flags = SYNC, cts = 0 } = Object.fromEntries(columns.map(cell));
      found[kind].push({ dts: time / scale, cts: cts / scale, duration: duration / scale, key: flags === SYNC, data: fragment.slice(at, at + size) });
      [time, at] = [time + duration, at + size];
    }
  }
  return found;
}

// The complete boxes in these bytes.
function* boxes(bytes) {
  for (let at = 0, end; at + 8 <= bytes.length && (end = at + Math.max(8, view(bytes).getUint32(at))) <= bytes.length; at = end) {
    yield { type: latin1.decode(bytes.subarray(at + 4, at + 8)), body: bytes.subarray(at + 8, end), end };
  }
}

const all = (bytes, wanted) => [...boxes(bytes)].filter(({ type }) => type === wanted).map(({ body }) => body);
const find = (bytes, ...path) => path.reduce((outer, type) => all(outer, type)[0], bytes);

function box(type, ...parts) {
  const whole = joined([new Uint8Array(4), new TextEncoder().encode(type), ...parts]);
  view(whole).setUint32(0, whole.length);
  return whole;
}

function u32(values) {
  const fields = new DataView(new ArrayBuffer(4 * values.length));
  values.forEach((value, at) => fields.setUint32(4 * at, value));
  return new Uint8Array(fields.buffer);
}
