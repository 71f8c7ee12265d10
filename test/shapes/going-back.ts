/** The operations that put the swarm's state or a machine back in time, and what users do afterwards. */
import { send } from "../../client/api.ts";
import { setAvailability } from "../../client/calls/availability.ts";
import { make } from "../../proto/codec.ts";
import type { SavedState } from "./sim/manager.ts";
import type { SimNode } from "./sim/node.ts";
import type { History } from "./history.ts";
import { outage, type Action } from "./operations.ts";

/** After a longer one, the policy `start-empty` may have started its replicas elsewhere. */
const LONG_OUTAGE_MS = 15_000;

export const ASKS_USER = /its volume was deleted|which copy is current|on different nodes/;

/** A backup of the state, and a snapshot of each machine, from one moment. */
export interface Snapshot {
  readonly state: SavedState;
  readonly putBack: ReadonlyMap<SimNode, () => void>;
}

/** The steps that go with these. Bad releases and preemption would come back with an old state, which the oracle does not follow. */
export const BESIDE_GOING_BACK = [
  "move",
  "update",
  "scale",
  "drain",
  "activate",
  "reboot",
  "restart of swarmd",
] as const;

/** Undefined while a machine is about to start a task, which it would do at its boot without asking the swarm. */
export function takeSnapshot({ cluster }: History): Snapshot | undefined {
  if (cluster.nodes.some(({ worker }) => worker.disk.hasUnstarted)) return undefined;
  const putBack = cluster.nodes.map((node) => {
    const parts = [node.disk.snapshot(), node.worker.disk.snapshot()];
    return [node, () => parts.forEach((part) => part())] as const;
  });
  return { state: cluster.saveState(), putBack: new Map(putBack) };
}

function snapshotAt({ snapshots }: History, pick: number): Snapshot {
  return snapshots[pick % snapshots.length]!;
}

/** Switches the machine off, and changes its disks. Rows that only they had are lost, which is not Skep's fault. */
function rewind({ oracle }: History, { worker }: SimNode, change: () => void): void {
  worker.crash(true);
  worker.programs.bodies.clear();
  oracle.audit();
  change();
  oracle.forgetDestroyed();
}

const goBack =
  (how: "restore" | "new machine" | "snapshot"): Action =>
  async (history, { pick }) => {
    const { cluster, oracle } = history;
    if (history.isElecting) return false;
    const { state, putBack } = snapshotAt(history, pick);
    const manager = cluster.nodes[0]!;
    history.isElecting = true;
    // The old state may drain any node. Only a restore tells Skep that nodes which are away may have newer data.
    const ends = cluster.nodes.map(({ id }) => oracle.begin(id, "vacated"));
    if (how === "snapshot") oracle.begin("", "unannounced");
    await cluster.goBack(state, how !== "snapshot", () =>
      rewind(history, manager, () => {
        if (how === "snapshot") return putBack.get(manager)!();
        manager.worker.disk.clear();
        if (how === "new machine") manager.disk.clear();
      }),
    );
    history.isElecting = false;
    for (const { id } of cluster.nodes)
      await history.insist(`activate ${id}`, (work) =>
        setAvailability(work.api, id, "active", work),
      );
    for (const end of [...ends, ...history.drained.splice(0).map((one) => one.end)]) end();
    return true;
  };

export const GOING_BACK = {
  "swarm backup state restore": goBack("restore"),
  "swarm backup state restore on a new machine": goBack("new machine"),
  "the manager is put back to a snapshot": goBack("snapshot"),

  "a worker is put back to a snapshot": (history, choices) =>
    outage(["off"], (node) => {
      if (choices.lastsMs > LONG_OUTAGE_MS) {
        const end = history.oracle.begin("", "unseen");
        history.inBackground(() => history.cluster.sleep(choices.lastsMs).then(end));
      }
      rewind(history, node, snapshotAt(history, choices.pick).putBack.get(node)!);
    })(history, choices),

  "volume prune": async (history) => {
    // What a move has put aside is announced as such, and may have rows that no other copy has.
    history.oracle.forgetReplaced();
    const isDone = await history.command("", ({ client }) => client.prune(false));
    history.oracle.audit();
    return isDone;
  },
} satisfies Record<string, Action>;

/** Gives each replica that waits for its user the copy with the latest row. Returns whether there was one. */
export async function chooseCopies(history: History): Promise<boolean> {
  const { cluster, oracle } = history;
  const tasks = await send(cluster.client().api, "GET /tasks");
  const waiting = tasks.find(
    ({ DesiredState, Status }) =>
      ["ready", "running"].includes(DesiredState) && ASKS_USER.test(Status.Err ?? ""),
  );
  if (!waiting) return false;
  const { ServiceID: service, Slot: slot = 0, Spec } = waiting;
  const names = (Spec.ContainerSpec?.Mounts ?? []).map(({ Source = "" }) =>
    Source.replace("{{.Task.Slot}}", String(slot)),
  );
  const [name = ""] = names;
  const latestOn = ({ disk }: SimNode): number => disk.volumes.get(name)?.at(-1) ?? 0;
  // A node may have no room for it.
  for (const { id: node, disk } of cluster.nodes.toSorted((a, b) => latestOn(b) - latestOn(a))) {
    for (const source of names) oracle.keepOnly(source, disk.volumes.get(source) ?? []);
    const choice = { volume: { runtime: "", name }, node, service, slot, empty: true, force: true };
    const isChosen = await history.command(`choose ${name} on ${node}`, ({ client }) =>
      client.work({ kind: "chooseVolume", chooseVolume: make("ChooseVolumeWork", choice) }),
    );
    if (isChosen) return true;
  }
  return false;
}
