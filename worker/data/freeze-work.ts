import { join } from "node:path";
import type { Readable } from "node:stream";
import { linked, onAbort, type Linked } from "../../lib/abort.ts";
import type { Clock } from "../../lib/clock.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import { make } from "../../proto/codec.ts";
import type { AccessOutput, FreezeWork } from "../../proto/generated.ts";
import type { Cloner, Freezes } from "../runtime/freezes.ts";
import type { StoredVolume, VolumeStore } from "../runtime/node-data.ts";
import { inDataProcess } from "./process/data-process.ts";

/**
 * Clones volumes by copying, in two steps: most files while tasks run, and the rest while they are paused. An
 * unfinished copy is aborted by the signal of its first step.
 */
class LocalCopies implements Cloner {
  readonly #clock: Clock;
  /** The prepared copies, by the paths of the volume and its copy. */
  readonly #prepared = new Map<string, { steps: AsyncIterator<unknown>; link: Linked }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  async prepare(from: string, into: string, signal: AbortSignal): Promise<void> {
    const link = linked(signal);
    const modules = { clock: this.#clock, signal: link.signal };
    const steps = inDataProcess("copyInSteps", [from, into], modules);
    await steps.next();
    this.#prepared.set([from, join(into, "data")].join("\0"), { steps, link });
  }

  async clone(from: string, to: string, signal: AbortSignal): Promise<void> {
    const key = [from, to].join("\0");
    const { steps, link } = this.#prepared.get(key) ?? {};
    if (!steps || !link) throw failedPrecondition(`no copy of ${from} was prepared`);
    this.#prepared.delete(key);
    const release = onAbort(signal, () => link.abort(signal.reason));
    await steps.next().finally(release);
  }
}

/** Throws `failed-precondition` for a runtime that cannot pause its tasks. */
export function freezesOf(store: VolumeStore | undefined): Freezes {
  if (store?.freezes) return store.freezes;
  throw failedPrecondition("it has no runtime that can pause these tasks");
}

/** The node's side of a freeze, which pauses tasks so that their volumes can be read in a consistent state. See `FreezeWork`. */
export async function* freezeOutputs(
  work: FreezeWork,
  stores: readonly VolumeStore[],
  input: Readable,
  clock: Clock,
  signal: AbortSignal,
): AsyncIterable<AccessOutput> {
  const store = stores.find(({ runtime }) => runtime === work.runtime);
  const freezes = freezesOf(store);
  const volumes: StoredVolume[] = [];
  for (const name of work.volumes) volumes.push(...((await store?.list(name, signal)) ?? []));
  const prepared = Promise.withResolvers<void>();
  const fixed = Promise.withResolvers<string>();
  const inputs = input[Symbol.asyncIterator]();
  const onPrepared = async (): Promise<void> => {
    prepared.resolve();
    await inputs.next();
  };
  const during = async (isCloned: boolean): Promise<void> => {
    fixed.resolve(isCloned ? "resume" : "pause");
    while (!(await inputs.next()).done);
  };
  const copying = work.mayCopy ? { copies: new LocalCopies(clock), onPrepared } : undefined;
  // Run the freeze outside this generator, which is never resumed if the session breaks. The tasks must be resumed even
  // then.
  const held = freezes.hold(work, volumes, during, signal, copying);
  if (copying) {
    await Promise.race([prepared.promise, held]);
    yield { kind: "progress", progress: make("WorkProgress", { step: "prepared" }) };
  }
  const step = (await Promise.race([fixed.promise, held])) ?? "";
  yield { kind: "progress", progress: make("WorkProgress", { step }) };
  await held;
}
