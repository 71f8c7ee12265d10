import { AutoResetEvent } from "../lib/auto-reset-event.ts";
import { onAbort } from "../lib/abort.ts";
import { sleep, type Clock } from "../lib/clock.ts";
import { isSwarmError } from "../lib/errors.ts";
import type { RaftNode } from "../raft/index.ts";
import type { WithStore } from "./store/controller.ts";

const equal = (a: Uint8Array | null, b: Uint8Array | null): boolean =>
  a === null || b === null ? a === b : Buffer.from(a).equals(b);

/** Delay before another read barrier after one failed, milliseconds. */
const BARRIER_RETRY_MS = 1_000;
/** Delay before another attempt to seal the key after one failed, milliseconds. */
const LOCK_RETRY_MS = 5_000;

async function waitUntilCaughtUp(
  raft: Pick<RaftNode, "readBarrier">,
  clock: Clock,
  signal: AbortSignal,
): Promise<void> {
  for (;;) {
    try {
      await raft.readBarrier(signal);
      return;
    } catch (error) {
      signal.throwIfAborted();
      if (!isSwarmError(error)) throw error;
      await sleep(clock, BARRIER_RETRY_MS, signal);
    }
  }
}

export interface LockModules extends WithStore<"clock" | "log"> {
  readonly raft: Pick<RaftNode, "setLock" | "readBarrier">;
  /** Encrypts the private key of the node's certificate with the unlock key; null stores it in clear text. */
  readonly lockCertificate: (unlockKey: Uint8Array | null) => Promise<void>;
}

/**
 * Keeps this manager's files on disk locked as the cluster's autolock setting says: encrypted with the unlock key
 * while autolock is on, in clear text while it is off. Every manager does this for itself. The Raft state is locked
 * first: it determines which key a restart asks for, and it contains what is needed to issue the node a new
 * certificate.
 */
export async function followLock(
  { store, raft, lockCertificate, clock, log, faults }: LockModules,
  signal: AbortSignal,
): Promise<void> {
  const wakeup = new AutoResetEvent();
  const unsubscribe = store.onCommit(({ events }) => {
    if (events.some((event) => event.kind === "cluster")) wakeup.set();
  });
  const release = onAbort(signal, () => wakeup.set());
  // Unknown at first: a crash may have left the files locked in part.
  let current: Uint8Array | null | undefined;
  try {
    // While old log entries are replayed, the store shows old settings.
    await waitUntilCaughtUp(raft, clock, signal);
    for (;;) {
      const [cluster] = store.view.cluster.all();
      const key = cluster && cluster.unlockKey.length > 0 ? cluster.unlockKey : null;
      if (cluster && (current === undefined || !equal(key, current))) {
        raft.setLock(key);
        try {
          await lockCertificate(key);
          current = key;
          faults?.passed({ loop: "autolock" });
        } catch (error) {
          signal.throwIfAborted();
          log.error({ err: error }, "cannot encrypt the key of the node's certificate; retrying");
          faults?.failed({ loop: "autolock" }, error);
          await sleep(clock, LOCK_RETRY_MS, signal);
          continue;
        }
      }
      await wakeup.wait();
      if (signal.aborted) return;
    }
  } finally {
    release();
    unsubscribe();
  }
}
