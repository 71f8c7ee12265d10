import type { SeededRandom } from "../../../lib/random.ts";
import type { Task } from "../../../proto/generated.ts";
import type { TaskExit } from "../../../worker/runtime/runtime.ts";

/** The behaviour of a task's program. Times in ms. */
export interface Fate {
  readonly prepareMs: number;
  readonly startMs: number;
  /** How long the program runs before its health check passes. */
  readonly healthyMs: number;
  readonly stopMs: number;
  /** The image cannot be pulled. */
  readonly unpullable: boolean;
  /** The start never ends. */
  readonly hangs: boolean;
  /** The health check never passes. */
  readonly unhealthy: boolean;
  /** The program ends by itself. */
  readonly ends: { readonly afterMs: number; readonly exit: TaskExit } | null;
  /** The running task turns unready, and ready again, at this interval; 0 = never. */
  readonly flapsMs: number;
}

/** The available images, named after the behaviour of their programs. */
export const IMAGES = [
  "steady",
  "slow",
  "crashes",
  "flaky",
  "unpullable",
  "hangs",
  "unhealthy",
  "work",
  "bad-work",
] as const;

export type Image = (typeof IMAGES)[number];

const GOOD: TaskExit = { code: 0, error: "" };
const BAD: TaskExit = { code: 1, error: "" };

/** The image of `task`, without its tag. */
export function imageOf({ spec }: Task): string {
  return spec?.runtime === "container" ? spec.container.image.split(":")[0]! : "";
}

/** The behaviour of `task`, from its image and a random stream for each task. */
export function fateOf(task: Task, random: SeededRandom): Fate {
  const image = imageOf(task);
  const slow = image === "slow" ? 10 : 1;
  return {
    prepareMs: (20 + random.int(400)) * slow,
    startMs: (10 + random.int(300)) * slow,
    healthyMs: 0,
    stopMs: random.int(10) === 0 ? random.int(9_000) : random.int(300),
    unpullable: image === "unpullable",
    hangs: image === "hangs",
    unhealthy: image === "unhealthy",
    ends: endOf(image, random),
    flapsMs:
      image === "flaky" || (image === "slow" && random.int(2) === 0) ? 500 + random.int(10_000) : 0,
  };
}

function endOf(image: string, random: SeededRandom): Fate["ends"] {
  const coin = random.int(2) === 0;
  const afterMs = 50 + random.int(4_000);
  if (image === "crashes" || (image === "flaky" && coin)) return { afterMs, exit: BAD };
  if (image === "bad-work") return { afterMs, exit: coin ? BAD : GOOD };
  return image === "work" ? { afterMs, exit: GOOD } : null;
}
