import type { SeededRandom } from "../../../lib/random.ts";
import type { MemberSettings } from "../raft/member.ts";
import type { Moves } from "./mover.ts";

/** The parameters of one run, drawn from its seed. */
export interface SwarmPlan {
  readonly managers: number;
  readonly workers: number;
  /** Length of the phase with faults and traffic, ms of virtual time. */
  readonly faultMs: number;
  /** Mean pause between two faults, ms. */
  readonly gapMs: number;
  /** Mean pause between two requests of the user, ms. */
  readonly thinkMs: number;
  readonly settings: MemberSettings;
  /** Whether one worker does not come back after the faults. */
  readonly loss: boolean;
  /** Number of machines that may be promoted to managers. If there are any, managers are also demoted. */
  readonly recruits: number;
  /** Whether workers are removed while they run. */
  readonly removals: boolean;
  /** The origin of moves of running tasks. */
  readonly moves: Moves;
  /** Whether there is an external scheduler. */
  readonly outside: boolean;
  /** Whether services are on several networks, and addresses run out. */
  readonly networks: boolean;
  /** Whether services are released in steps. */
  readonly releases: boolean;
  /** Whether wall clocks are set forwards and backwards. */
  readonly clockSteps: boolean;
  /** One in this many writes of the leader is refused during the faults, as by a full disk; 0 = none. */
  readonly refusedOneIn: number;
  /** The image of every service. Half of all jobs' programs then fail too. No seed draws this. @default any */
  readonly image?: "flaky" | "crashes";
}

/** Wall clock at the start of every run: 2026-01-01T00:00:00Z. */
export const EPOCH_MS = 1_767_225_600_000;

export function drawSwarmPlan(random: SeededRandom): SwarmPlan {
  const workers = 2 + random.int(4);
  return {
    managers: [1, 3, 3, 3, 3, 5][random.int(6)]!,
    workers,
    // Drawn from a separate stream, so that the runs of all other seeds do not change.
    recruits: [0, 0, 3][random.split("recruits").int(3)]!,
    removals: workers > 2 && random.split("removals").int(3) === 0,
    moves: (["none", "asked", "automatic"] as const)[random.split("moves").int(3)]!,
    outside: random.split("outside").int(3) === 0,
    networks: random.split("networks").int(2) === 0,
    releases: random.split("releases").int(2) === 0,
    clockSteps: random.split("clock steps").int(5) === 0,
    refusedOneIn: 0,
    loss: workers > 2 && random.int(3) === 0,
    faultMs: 20_000 + random.int(40_000),
    gapMs: [700, 1_500, 3_000, 8_000][random.int(4)]!,
    thinkMs: [250, 600, 1_500][random.int(3)]!,
    settings: {
      electionTicks: 8 + random.int(4),
      snapshotEntries: [20, 60, 400][random.int(3)]!,
      keepEntries: random.int(20),
      diskMaxUs: [300, 2_000, 20_000][random.int(3)]!,
      cacheBytes: Number.MAX_SAFE_INTEGER,
      core: {},
      epochMs: EPOCH_MS,
    },
  };
}
