import type { Readable } from "node:stream";
import { Condition } from "../../lib/condition.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import { make } from "../../proto/codec.ts";
import type { AccessOutput, FreezeWork } from "../../proto/generated.ts";
import type { Freezes } from "../runtime/freezes.ts";
import type { StoredVolume, VolumeStore } from "../runtime/node-data.ts";

/** Throws `failed-precondition` for a runtime that cannot pause its tasks. */
export function freezesOf(store: VolumeStore | undefined): Freezes {
  if (store?.freezes) return store.freezes;
  throw failedPrecondition("it has no runtime that can pause these tasks");
}

/** The node's side of a freeze; see `FreezeWork`. */
export async function* freezeOutputs(
  work: FreezeWork,
  stores: readonly VolumeStore[],
  input: Readable,
  signal: AbortSignal,
): AsyncIterable<AccessOutput> {
  const store = stores.find(({ runtime }) => runtime === work.runtime);
  const freezes = freezesOf(store);
  const volumes: StoredVolume[] = [];
  for (const name of work.volumes) volumes.push(...((await store?.list(name, signal)) ?? []));
  const fixed = new Condition();
  let step = "";
  const during = async (isCloned: boolean): Promise<void> => {
    step = isCloned ? "resume" : "pause";
    fixed.notifyAll();
    for await (const _ of input);
  };
  // The freeze runs beside this generator, which is never continued if the session breaks.
  const held = freezes.hold(work, volumes, during, signal);
  await Promise.race([fixed.wait(), held]);
  yield { kind: "progress", progress: make("WorkProgress", { step }) };
  await held;
}
