/** The work that the data process does: all that goes through the files of a volume or of an incremental set one by one. */
import type { Clock } from "../../../lib/clock.ts";
import { systemRandom } from "../../../lib/random.ts";
import { make } from "../../../proto/codec.ts";
import type { AccessOutput, BackupFileWork } from "../../../proto/generated.ts";
import { dataOf } from "../data-outputs.ts";
import { copyInSteps } from "../local-copies.ts";
import { merge, type Merging } from "../merge.ts";
import { sendVolume, type TreeSource } from "../trees/send.ts";
import { TreeStore, type ParentCalls, type TreeDirs } from "../trees/tree-store.ts";

export interface JobContext {
  readonly input: AsyncIterable<Uint8Array>;
  /** Its monotonic time is that of swarmd, which takes the marks of volumes. */
  readonly clock: Clock;
  readonly parent: ParentCalls;
  readonly signal: AbortSignal;
}

type Outputs = AsyncIterable<AccessOutput>;

function storeOf(dirs: TreeDirs, { parent, clock }: JobContext): TreeStore {
  return new TreeStore(dirs, { ...parent, clock, random: systemRandom });
}

export const JOBS = {
  treeStep(context: JobContext, dirs: TreeDirs, work: BackupFileWork): Outputs {
    return storeOf(dirs, context).step(work, context.input, context.signal);
  },
  readTree(context: JobContext, dirs: TreeDirs, id: string): Outputs {
    return dataOf(storeOf(dirs, context).read(id, context.signal));
  },
  sendVolume({ input, clock, signal }: JobContext, source: TreeSource): Outputs {
    return sendVolume(source, input, clock, signal);
  },
  copyInSteps({ clock, signal }: JobContext, from: string, into: string): Outputs {
    return copyInSteps(from, into, clock, signal);
  },
  async *merge({ signal }: JobContext, how: Omit<Merging, "signal">): Outputs {
    const message = await merge({ ...how, signal });
    yield { kind: "progress", progress: make("WorkProgress", { step: "files-restored", message }) };
  },
};
