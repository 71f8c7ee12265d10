/** The user actions and faults in one step of a history, and which rows the user gives up in each. */
import { demand } from "../../sim/violation.ts";
import { pickOf, VOLUMES, type Fault, type History, type ModelNode } from "./history.ts";
import { rowsIn } from "../observed.ts";
import { SERVICES, volumeOf, type Request, type ServiceName } from "./world.ts";

/** The choices of a step. The numbers pick among whatever exists when it runs. */
export interface Choices {
  readonly service: ServiceName;
  readonly slot: number;
  readonly pick: number;
  readonly flag: boolean;
  readonly fault: Fault | undefined;
}

export type Step = (history: History, choices: Choices) => Promise<void>;

/** A scheduled backup is made within this time. */
const BACKUP_PERIOD_MS = 72_000;

function slotOf({ service, slot }: Choices): number {
  return Math.min(slot, SERVICES[service].replicas);
}

function volumeIn(choices: Choices): string {
  return volumeOf(choices.service, slotOf(choices));
}

function upNodes({ model }: History): readonly ModelNode[] {
  return model.nodes.filter(({ state }) => state === "up");
}

/** The node on which the replica has written last. */
function homeOf(history: History, choices: Choices): ModelNode | undefined {
  const sight = history.sights.get(`${choices.service}.${slotOf(choices)}`);
  return history.model.nodes.find(({ id }) => id === sight?.nodeId);
}

/** The replica's node if that is among `nodes`, and otherwise any of them. */
function preferHome(
  history: History,
  nodes: readonly ModelNode[],
  choices: Choices,
): ModelNode | undefined {
  return nodes.find((node) => node === homeOf(history, choices)) ?? pickOf(nodes, choices.pick);
}

function holders(history: History, volume: string): readonly ModelNode[] {
  return upNodes(history).filter(({ id }) => history.world.disk(id).volumes.has(volume));
}

function demandRows(
  history: History,
  rows: readonly number[],
  found: readonly number[],
  what: string,
): void {
  const has = new Set(found);
  const lacking = rows.filter((row) => !has.has(row));
  demand(lacking.length === 0, "incomplete", () => `${what} lacks the rows ${lacking.join(", ")}`);
  history.tally.add("result compared");
}

/** Runs a command that gives up no data. */
async function plain(history: History, name: string, request: Request): Promise<boolean> {
  const { isDone } = await history.run(request);
  if (isDone) history.tally.add(name);
  return isDone;
}

/** For a command that replaces data: returns a function that gives up the rows since lost from these volumes. */
function watchReplaced(history: History, volumes: readonly string[], nodeId: string): () => void {
  const before = new Set(
    history.disks().flatMap((disk) => [...disk.volumes.keys()].map((name) => `${disk.id}/${name}`)),
  );
  return () => {
    for (const disk of history.disks().filter(({ id }) => nodeId === "" || id === nodeId))
      for (const volume of volumes) {
        const now = new Set(disk.volumes.get(volume));
        for (const [name, rows] of disk.volumes)
          if (name.startsWith(`${volume}.skep-replaced-`) && !before.has(`${disk.id}/${name}`))
            history.oracle.giveUp(rows.filter((row) => !now.has(row)));
      }
  };
}

const deploy: Step = async (history, { service, pick, flag }) => {
  const { services, nodes } = history.model;
  const isNew = !services.has(service);
  const avoided = !isNew && flag && pick % 2 === 0 ? pickOf(nodes, pick >> 1) : undefined;
  if (avoided) avoided.wasUnfit = true;
  const avoid = avoided?.id ?? "";
  const wasUsed = history.sights.has(`${service}.1`);
  const name = isNew ? (wasUsed ? "redeploy" : `deploy ${service}`) : "update";
  if (isNew) history.oracle.noteDeploy(service);
  const isDone = await plain(history, name, {
    kind: "deploy",
    service,
    version: history.nextVersion(),
    avoid,
  });
  demand(isDone, "refused", () => `${service} could not be deployed`);
  services.add(service);
};

function scale(toZero: boolean): Step {
  return async (history, { service }) => {
    if (service === "job" || !history.model.services.has(service)) return;
    const replicas = toZero ? 0 : SERVICES[service].replicas;
    await plain(history, toZero ? "scale to 0" : "scale up", { kind: "scale", service, replicas });
  };
}

const rollback: Step = async (history, { service }) => {
  if (history.model.services.has(service))
    await plain(history, "rollback", { kind: "rollback", service });
};

const removeStack: Step = async (history, { service }) => {
  if (!history.model.services.has(service)) return;
  const isDone = await plain(history, "stack rm", { kind: "stack rm", service });
  demand(isDone, "refused", () => `${service} could not be removed`);
  history.model.services.delete(service);
};

const move: Step = async (history, choices) => {
  const { service, pick, flag, fault } = choices;
  const home = homeOf(history, choices);
  const target = pickOf(
    upNodes(history).filter((node) => node !== home && !node.isDrained),
    pick,
  );
  if (!target || !history.model.services.has(service)) return;
  const [slot, volume, overwrite] = [slotOf(choices), volumeIn(choices), flag && pick % 3 === 0];
  const giveUpReplaced = watchReplaced(history, [volume], target.id);
  const { isDone } = await history.run(
    { kind: "move", service, slot, node: target.id, overwrite },
    fault,
  );
  if (overwrite) giveUpReplaced();
  // A move back reuses the superseded copy.
  history.audit({ givenUp: true });
  if (isDone) history.tally.add("move");
};

function drain(withData: boolean): Step {
  return async (history, choices) => {
    const active = upNodes(history).filter(({ isDrained }) => !isDrained);
    const node = active.length > 1 ? preferHome(history, active, choices) : undefined;
    if (!node) return;
    const { isDone, wasHit } = await history.run(
      { kind: "drain", node: node.id, withData },
      withData ? choices.fault : undefined,
    );
    node.isDrained = isDone || wasHit;
    node.wasUnfit ||= node.isDrained;
    history.audit({ givenUp: withData });
    if (isDone) history.tally.add(withData ? "drain with data" : "drain");
  };
}

const activate: Step = async (history) => {
  for (const node of history.model.nodes)
    if (node.isDrained && node.state !== "removed")
      node.isDrained = !(await plain(history, "activate", { kind: "activate", node: node.id }));
};

const backup: Step = async (history, choices) => {
  const volume = volumeIn(choices);
  const node = preferHome(history, holders(history, volume), choices);
  if (!node) return;
  const rows = history.rowsOn(node.id, volume);
  const { isDone, archive } = await history.run(
    { kind: "backup", volume, node: node.id, stop: choices.flag },
    choices.fault,
  );
  if (!isDone || !archive) return;
  demandRows(history, rows, rowsIn(archive), "the backup");
  history.model.archives.push({ volume, archive });
  history.tally.add("backup");
};

/** Zeros, half of the archive, or the archive with another digit in a row. */
function damage(archive: Buffer, pick: number): Buffer {
  const at = archive.indexOf("row-");
  if (pick % 3 === 0 || at < 0) return Buffer.alloc(archive.length);
  if (pick % 3 === 1) return archive.subarray(0, at + 2);
  const changed = Buffer.from(archive);
  changed.write("0", at + "row-".length);
  return changed;
}

function restore(isDamaged: boolean): Step {
  return async (history, choices) => {
    const { pick, flag, fault } = choices;
    const volume = volumeIn(choices);
    const kept = pickOf(
      history.model.archives.filter((one) => one.volume === volume),
      pick,
    );
    const node = flag
      ? pickOf(upNodes(history), pick)
      : preferHome(history, upNodes(history), choices);
    if (!kept || !node) return;
    const archive = isDamaged ? damage(kept.archive, pick) : kept.archive;
    const giveUpReplaced = watchReplaced(history, [volume], node.id);
    const { isDone, wasHit } = await history.run(
      { kind: "restore", volume, node: node.id, archive },
      fault,
    );
    if (isDamaged) {
      demand(!isDone, "damage-restored", () => "a damaged archive was restored");
      if (!wasHit) history.tally.add("damaged archive refused");
      return;
    }
    giveUpReplaced();
    if (isDone || wasHit) history.noteRestore(node.id, volume);
    if (!isDone) return;
    demandRows(history, rowsIn(archive), history.rowsOn(node.id, volume), "the restored volume");
    history.tally.add("restore");
  };
}

/** Without its user, a recovery makes its last attempt after a minute and a half at most. */
const RECOVERY_CONTINUES_MS = 100_000;

/** A recovery gives up what replicas have written since they left the lost node, which it keeps as superseded copies. */
const recover: Step = async (history, choices) => {
  const node = preferHome(history, history.workers("silent", "off", "lost", "removed"), choices);
  if (!node) return;
  const { text, wasHit } = await history.run({ kind: "recover", node: node.id }, choices.fault);
  // The next leader continues it, so the replicas may still write rows that are given up.
  if (wasHit && choices.fault?.victim === "leader")
    await history.whileWriting(() => history.world.sleep(RECOVERY_CONTINUES_MS));
  const recovered = VOLUMES.filter((volume) => text.includes(`Volume ${volume} is recovered`));
  const begun = VOLUMES.filter((volume) => wasHit && history.rowsOn(node.id, volume).length > 0);
  for (const volume of new Set([...recovered, ...begun])) {
    history.keepOnly(node.id, volume);
    history.stopWaitingFor(node.id, volume);
  }
  if (recovered.length > 0) history.tally.add("recover");
};

const choose: Step = async (history, choices) => {
  const { service, pick, flag, fault } = choices;
  const volume = volumeIn(choices);
  const empty = pick % 5 === 0;
  const node = pickOf(empty ? upNodes(history) : holders(history, volume), pick);
  if (!node) return;
  const replica =
    flag && history.model.services.has(service) ? { service, slot: slotOf(choices) } : undefined;
  const { isDone, wasHit, text } = await history.run(
    { kind: "choose", volume, node: node.id, replica, empty },
    fault,
  );
  if (isDone || wasHit || text.includes("the copy is chosen")) history.keepOnly(node.id, volume);
  // The choice is stored, but the command has not waited for the replica's start.
  if (replica && !isDone && text.includes("is the current one"))
    history.oracle.noteChoice(replica, node.id);
  if (isDone) history.tally.add("choose");
};

/** Runs commands that delete. Only data that was given up may go, and with `all` that of volumes which no service mounts. */
async function deleting(
  history: History,
  name: string,
  all: boolean,
  work: () => Promise<unknown>,
): Promise<void> {
  const mounted = [...history.model.services].flatMap((service) => [
    volumeOf(service, 1),
    volumeOf(service, 2),
  ]);
  const unmounted = all ? VOLUMES.filter((volume) => !mounted.includes(volume)) : [];
  const before = history.disks();
  await work();
  const after = history.disks();
  const deleted = before.flatMap(({ volumes }, at) =>
    [...volumes].filter(([one]) => !after[at]?.volumes.has(one)),
  );
  history.audit({ givenUp: true, unmounted });
  // An older copy of deleted data may be left on a node that is away.
  for (const [volume, rows] of deleted)
    if (unmounted.some((one) => one === volume)) history.oracle.giveUp(rows);
  if (deleted.length > 0) history.tally.add(name);
}

const removeUnused: Step = (history, { fault }) =>
  deleting(history, "volume rm of unused", true, async () => {
    for (const [at, copy] of (await history.world.unused()).entries())
      await history.run({ kind: "volume rm", ...copy }, at === 0 ? fault : undefined);
  });

/** A mistaken removal by the user, without `--force`. */
const removeAny: Step = (history, choices) =>
  deleting(history, "volume rm", true, async () => {
    const volume = volumeIn(choices);
    const node = pickOf(holders(history, volume), choices.pick);
    const outcome = node && (await history.run({ kind: "volume rm", volume, node: node.id }));
    if (outcome?.isDone === false) history.tally.add("volume rm refused");
  });

const prune: Step = (history, { flag: all, fault }) =>
  deleting(history, "prune", all, () => history.run({ kind: "prune", all }, fault));

function lose(state: "silent" | "off" | "lost"): Step {
  return async (history, choices) => {
    const node = preferHome(history, history.workers("up"), choices);
    if (!node) return;
    await history.stop(node, state);
    history.tally.add(`node ${state}`);
  };
}

const bringBack: Step = async (history) => {
  for (const node of history.workers("silent", "off")) {
    history.log.push(`${node.id} comes back`);
    await history.whileWriting(() => history.world.start(node.id));
    node.state = "up";
    history.tally.add("node back");
  }
};

const replaceNode: Step = async (history, { pick }) => {
  const node = pickOf(history.workers("off", "lost"), pick);
  if (!node || !(await plain(history, "node rm", { kind: "node rm", node: node.id }))) return;
  node.state = "removed";
  // Only the cluster's policy makes replicas wait for a node that was removed.
  if (history.model.setup.policy === "sticky")
    for (const volume of VOLUMES) history.stopWaitingFor(node.id, volume);
  history.preferRestored();
  history.audit();
  history.model.nodes.push({
    ...(await history.world.replace(node.id)),
    state: "up",
    isDrained: false,
    wasUnfit: false,
  });
};

const changeLeader: Step = async (history, { flag }) => {
  history.log.push(flag ? "the leader is killed" : "the leader steps down");
  await history.whileWriting(() => history.world.changeLeader(flag));
  history.tally.add("leader change");
};

const awaitBackup: Step = async (history) => {
  if (history.model.setup.schedule === "none") return;
  const files = (): readonly string[] =>
    history
      .disks()
      .flatMap(({ id, backups }) => [...backups.keys()].map((name) => `${id}/${name}`));
  const before = files();
  history.log.push("a minute passes");
  await history.whileWriting(async () => {
    for (
      let ms = 0;
      ms < BACKUP_PERIOD_MS && files().every((file) => before.includes(file));
      ms += 3_000
    )
      await history.world.sleep(3_000);
  });
  const after = files();
  if (after.some((file) => !before.includes(file))) history.tally.add("scheduled backup");
  if (before.some((file) => !after.includes(file))) history.tally.add("backup expired");
};

export const STEPS = {
  deploy,
  scaleDown: scale(true),
  scaleUp: scale(false),
  rollback,
  removeStack,
  move,
  drain: drain(false),
  drainWithData: drain(true),
  activate,
  backup,
  restore: restore(false),
  restoreDamaged: restore(true),
  recover,
  choose,
  removeUnused,
  removeAny,
  prune,
  killSwarmd: lose("silent"),
  powerOff: lose("off"),
  destroy: lose("lost"),
  bringBack,
  replaceNode,
  changeLeader,
  awaitBackup,
} as const satisfies Record<string, Step>;

export type StepName = keyof typeof STEPS;
