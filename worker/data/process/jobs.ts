/** The jobs of the data process, a child of swarmd: all work that visits each file of a volume or an incremental backup. */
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
  /** Its monotonic time matches swarmd's, because scans compare it with timestamps ("marks") that swarmd took. */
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
