"""Timing: the times that decide how long a change of leader or upstream takes, in seconds.

docs/continuity.md has the same table, and says how these times add up.
"""

SWEEP_S = 0.2
"""How often a node checks each of its streams: it publishes their state, and looks for a better upstream or a split."""

# A publisher connects.
STALE_S = 2.0
"""How long a publisher must have been silent before a new one may replace it."""
LOOK_S = 0.1
"""How often the node of a waiting publisher asks the leader whether the old publisher still sends."""
MIN_CLAIM_S = 0.05
"""The shortest time for which a node holds its claim to lead; others can object, but a busy one hears it 20 ms late."""
MAX_CLAIM_S = 0.15
"""The longest time for which a node holds its claim; in between, it is twice the longest round trip."""
ANSWER_S = 0.3
"""How long other nodes may take to say where their logs end."""
FLOWS_S = 0.3
"""How new the latest frame of an unreachable leader must be for other nodes to respect that leader."""
CATCH_UP_S = 0.3
"""How long a new leader may take to fetch the end of the log that it lacks."""
BEGIN_S = 1.0
"""How long a standby waits for the winner of an election to begin."""

# A leader is lost, and a standby takes over.
LOST_S = 0.3
"""How long the stream must have been silent before an aligned standby takes over from a leader."""
LOST_FRAMES = 5
"""How many frames (not seconds) the standby's own publisher must have sent meanwhile."""
LEADERLESS_S = 0.05
"""How long the stream must have been silent before an aligned standby takes over if no node leads it any more."""
UNALIGNED_S = 0.6
"""How long the stream must have been silent before an unaligned standby takes over, so that aligned ones go first."""
RETRY_S = 0.25
"""How long a standby waits after a failed takeover."""

# Two nodes lead one stream.
RESOLVE_S = 5.0
"""How long a rival leader may take to answer before this one steps down: connections recover slowly from a split."""
PAUSE_S = 1.0
"""How long a leader that was asked to step down writes nothing while it waits for the other one to begin."""
PAUSE_AGAIN_S = 5.0
"""How soon a leader accepts such a request again, so that a faulty node cannot stop a stream for long."""

# An upstream is lost, or there is a better one.
MIN_BETTER_S = 5.0
"""The shortest time for which another upstream must be the best before a node switches to it."""
MAX_BETTER_S = 10.0
"""The longest such time; each node draws its own between the two, so that not all of them switch at once."""
BLAME_S = 3.0
"""How long frames must be late before a replica reports it, because the fault may be at a node before it."""
COOLDOWN_S = 30.0
"""How long a node does not return to an upstream that it left, unless it has to."""
EMPTY_S = 2.0
"""How long a node without any frame says that it has the stream; after that, media may be unable to reach it."""

# Players wait.
OPEN_S = 5.0
"""How long a stream may take to arrive before the node refuses its players."""
PLAYER_WAIT_S = 2.0
"""How long a player waits for a late track, or for the log to reach the position at which it continues."""
SILENT_S = 1.0
"""How long a stream must have been silent before a draining node disconnects its players without a keyframe."""
