/**
 * Takes managers that are older than 0.6.0, the oldest supported release, out of the Raft group. They would drop fields
 * from their copy of the state, and lose them for all if they led later. A removed manager sets its copy aside and
 * keeps its role, so it joins again with a complete copy when it has been upgraded.
 */
import { isUnsupportedVersion, unsupportedRelease } from "../contract/baseline.ts";
import { sleep } from "../lib/clock.ts";
import { deadline } from "../lib/deadline.ts";
import { messageOf, onCode } from "../lib/errors.ts";
import type { ReportResponse } from "../proto/generated.ts";
import { storesBaseline } from "../proto/storable.ts";
import type { RaftNode } from "../raft/index.ts";
import type { WithStore } from "./store/controller.ts";
import { isLeadershipLoss } from "./store/store.ts";

/** How long a manager may take to tell its version. */
const ANSWER_MS = 2_000;
const RETRY_MS = 2_000;

export interface UnsupportedManagersModules extends WithStore<"clock" | "log"> {
  readonly raft: Pick<RaftNode, "status" | "removeMember">;
  /** Asks the manager at a control address for its node ID and version. @default no manager is asked */
  readonly askVersion?: (
    addr: string,
    signal: AbortSignal,
  ) => Promise<Pick<ReportResponse, "nodeId" | "version">>;
}

/** Removes the node from the Raft group. Returns false if it is still a member, as when the quorum depends on it. */
export async function removeUnsupported(
  nodeId: string,
  { raft, log }: UnsupportedManagersModules,
  signal: AbortSignal,
): Promise<boolean> {
  const { id, members } = raft.status();
  const member = members.find((one) => one.nodeId === nodeId && one.id !== id);
  if (!member) return true;
  const { message: reason } = unsupportedRelease(`swarmd on the manager ${member.controlAddr}`);
  try {
    await raft.removeMember(member.id, signal);
    log.error({ nodeId, reason }, "manager removed from the Raft group");
    return true;
  } catch (error) {
    if (signal.aborted || isLeadershipLoss(error)) throw error;
    log.error({ nodeId, reason, cause: messageOf(error) }, "manager cannot leave the Raft group");
    return false;
  }
}

/**
 * The node IDs of the managers that answer with an unsupported version. A node's stored description may date from
 * before an upgrade, so it only selects the managers to ask.
 */
async function findUnsupported(
  { raft, store, clock, askVersion }: UnsupportedManagersModules,
  signal: AbortSignal,
): Promise<readonly string[]> {
  if (!askVersion) return [];
  const { id, members } = raft.status();
  const doubtful = members.filter(
    (one) =>
      one.id !== id &&
      !storesBaseline(store.view.node.get(one.nodeId)?.description?.storable ?? ""),
  );
  using limit = deadline(clock, ANSWER_MS, signal);
  const answers = await Promise.all(
    doubtful.map(({ controlAddr }) => askVersion(controlAddr, limit.signal).catch(onCode(null))),
  );
  signal.throwIfAborted();
  // Another manager may have a member's address by now, so the answer says whose version it is.
  return answers.flatMap((one) => (one && isUnsupportedVersion(one.version) ? one.nodeId : []));
}

/**
 * Resolves when no member of the Raft group answers with an unsupported version. A new leader writes nothing before that. A
 * manager that does not answer now is removed when its node registers.
 */
export async function untilManagersSupported(
  modules: UnsupportedManagersModules,
  signal: AbortSignal,
): Promise<void> {
  for (;;) {
    let isDone = true;
    for (const nodeId of await findUnsupported(modules, signal))
      if (!(await removeUnsupported(nodeId, modules, signal))) isDone = false;
    if (isDone) return;
    await sleep(modules.clock, RETRY_MS, signal);
  }
}
