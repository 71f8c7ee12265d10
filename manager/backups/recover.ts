/** Restores the volumes of a lost node from their latest backups on other nodes, and starts their replicas there. */
import { humanDuration } from "../../lib/ago.ts";
import { emptyStartAdvice } from "../../contract/lost-data.ts";
import { namesText } from "../../lib/counted.ts";
import { failedPrecondition, isSwarmError, SwarmError } from "../../lib/errors.ts";
import { shellWord } from "../../lib/words.ts";
import { claimantsOf, isNodeOwn } from "../../model/data/volume-copies.ts";
import type {
  DataOperation,
  Node,
  RecoveryOperation,
  StoredBackup,
  VolumeCopy,
} from "../../proto/generated.ts";
import { discardIncoming, leaseVolume } from "../volumes/incoming.ts";
import { LeaseSet } from "../node-work/leases.ts";
import { type Client, warn } from "../node-work/client.ts";
import type { DataModules } from "../volumes/modules.ts";
import { hostnameOf } from "../node-work/node-calls.ts";
import type { PlacedVolume } from "../volumes/records/copy-draft.ts";
import { replicaName } from "../volumes/replicas.ts";
import { OFFSITE } from "./offsite/copies.ts";
import { findBackups, type Catalog } from "./catalog.ts";
import { fillFromSets } from "./fill-set.ts";
import {
  isGlobal,
  labelsOf,
  mustBeLost,
  obstacleFor,
  placeOn,
  planRecovery,
  predecessorOf,
  sourceOf,
  targetsFor,
  type Group,
} from "./recover-plan.ts";
import { liveAmong } from "./live-copies.ts";
import { mustStillBeLost, Switch, type Refilled } from "./recover-switch.ts";
import { commitIncoming, refreshRecords } from "./restore.ts";
import { backupsOf, latestPlausibleMs, madeAtMs } from "./retention.ts";
import { completeAmong, misfitOf, volumeOf, preferredAmong } from "../../model/backup-sets.ts";
import { isImageVolume } from "../../contract/image-volume.ts";
import { successorFor } from "./recover-successor.ts";
import { roleOf } from "../../model/data/copy-state.ts";
import { isLost } from "../../model/task-state.ts";

/** Maximum number of nodes tried for one group of volumes that must stay together, if their disks are too small. */
const TARGETS_MAX = 3;

/**
 * How long listing the repository may take while the swarm is being restored. A new machine has no cache, so restic
 * loads every snapshot.
 */
const OFFSITE_WAIT_MS = 10 * 60_000;

/** One run of `swarm backup recover`. */
class Recovery {
  /** The volumes of the replicas for which no backup was found. */
  readonly unsaved: string[] = [];
  readonly #request: RecoveryOperation;
  readonly #backups: readonly StoredBackup[];
  /** Why the list of off-site copies may be incomplete. */
  readonly #offsiteError: string | undefined;
  readonly #modules: DataModules;
  readonly #client: Client;

  constructor(
    request: RecoveryOperation,
    { backups, skippedNodes }: Catalog,
    modules: DataModules,
    client: Client,
  ) {
    this.#request = request;
    this.#backups = completeAmong(backups);
    this.#offsiteError = skippedNodes.find(({ nodeId }) => nodeId === OFFSITE)?.reason;
    this.#modules = modules;
    this.#client = client;
  }

  /** Recovers a group of volumes that must be on one node. Throws unless all are recovered, and their replicas run. */
  async recover(planned: Group): Promise<void> {
    const whole = { ...planned, copies: planned.copies.filter((copy) => !this.#isOvertaken(copy)) };
    const only = isGlobal(whole) ? this.#successorFor(whole)?.id : this.#request.to;
    if (only === undefined) return;
    for (const copy of whole.copies) this.#refuseIfOutdone(copy);
    const lacking = whole.copies.filter((copy) => this.#filesOf(copy).length === 0);
    const group = { ...whole, copies: whole.copies.filter((copy) => !lacking.includes(copy)) };
    // Many images declare a volume that they never fill, and a backup set may lack it.
    const missed = lacking.filter(({ name, isEmpty }) => !(isEmpty && isImageVolume(name)));
    const lack = missed.map((copy) => this.#noBackup(copy)).join(", ");
    if (group.copies.length === 0 && lack === "") return;
    if (group.copies.length === 0) this.unsaved.push(...missed.map(({ name }) => name));
    if (group.copies.length === 0) throw new SwarmError("not-found", lack);
    if (missed.length > 0 && !this.#request.partial) {
      const others = group.copies.map(({ name }) => name).join(", ");
      const text = `${lack}, and its replicas use ${others} too. To recover that and start them without the rest, add --partial`;
      throw new SwarmError("not-found", text);
    }
    const targets = targetsFor(this.#modules.store, group, only).slice(0, TARGETS_MAX);
    for (const target of targets)
      try {
        await this.#recoverTo(group, target, missed);
        break;
      } catch (error) {
        if (!isSwarmError(error, "exhausted") || target === targets.at(-1)) throw error;
        warn(this.#client, error.message);
      }
    if (lack !== "") throw new SwarmError("not-found", lack);
  }

  /**
   * Whether the copy is a volume that only an image declares, and its replica has since moved to another node, which is
   * lost too and has newer backups. Then only the newer backups are recovered, in whichever order the user names the
   * nodes. Warns the user if so.
   */
  #isOvertaken(copy: VolumeCopy): boolean {
    if (!isImageVolume(copy.name) || isNodeOwn(copy) || roleOf(copy) === "in-use") return false;
    const [own] = this.#filesOf(copy);
    const later = this.#backups.find(
      (file) =>
        volumeOf(file) === copy.name &&
        file.sourceNodeId !== copy.nodeId &&
        isLost(this.#modules.store.view.node.get(file.sourceNodeId)) &&
        madeAtMs(file) > (own ? madeAtMs(own) : 0),
    );
    if (later)
      warn(
        this.#client,
        `Volume ${copy.name} is left out, because its replica went on to node ${later.sourceHostname}, and has later backups from there.`,
      );
    return later !== undefined;
  }

  /**
   * The replacement node for a global service's data. If there is none, warns and keeps the backups; throws instead if
   * the user named a node that cannot take the data.
   */
  #successorFor(group: Group): Node | undefined {
    const madeAt = group.copies.flatMap((copy) => this.#filesOf(copy).slice(0, 1)).map(madeAtMs);
    const lost = {
      ...this.#request,
      savedAtMs: Math.max(0, ...madeAt),
      nowMs: this.#modules.clock.now(),
    };
    const successor = successorFor(this.#modules.store.view, group, lost, this.#backups);
    if (typeof successor !== "string") return successor;
    const names = group.copies.map(({ name }) => name).join(", ");
    const text = `${names} of a global service is not placed, because ${successor}`;
    // While the lost node is still a member, a global service's data stays with it, and --to applies only to the other
    // volumes.
    const { to, nodeId } = this.#request;
    if (to !== "" && madeAt.length > 0 && !this.#modules.store.view.node.get(nodeId))
      throw new SwarmError("not-found", `volume ${text}`);
    warn(this.#client, `Volume ${text}.`);
    return undefined;
  }

  /** Throws if a move left newer data on another node than the backups have. Only the user may revert to that copy. */
  #refuseIfOutdone(copy: VolumeCopy): void {
    const { store, clock } = this.#modules;
    const earlier = predecessorOf(store.view, copy);
    const [file] = this.#filesOf(copy);
    if (!earlier || (file && madeAtMs(file) >= earlier.lastUsedAtMs)) return;
    const age = (atMs: number): string => humanDuration(clock.now() - atMs).toLowerCase();
    const lack = file
      ? `the latest backup of volume ${copy.name} is ${age(madeAtMs(file))} old`
      : this.#noBackup(copy);
    throw new SwarmError(
      "not-found",
      `${lack}, but node ${earlier.hostname} has a${file ? " newer" : "n earlier"} copy from before a move` +
        `${earlier.lastUsedAtMs > 0 ? `, last used ${age(earlier.lastUsedAtMs)} ago` : ""}. ` +
        `To go on with that: swarm volume choose ${shellWord(copy.name)} --node ${shellWord(earlier.hostname)}`,
    );
  }

  #noBackup({ name }: VolumeCopy): string {
    return this.#offsiteError === undefined
      ? `volume ${name} has no backup`
      : `volume ${name} may have a backup off-site, but ${this.#offsiteError}`;
  }

  /** The backups from which the copy should be recovered, the best first. */
  #filesOf(copy: VolumeCopy): readonly StoredBackup[] {
    const all = this.#allFilesOf(copy);
    return preferredAmong(all, liveAmong(this.#modules.store.view, copy, all));
  }

  #allFilesOf(copy: VolumeCopy): readonly StoredBackup[] {
    const { store, clock } = this.#modules;
    const claimants = claimantsOf(copy).flatMap(({ service }) => [
      ...store.view.service.named(service),
    ]);
    return backupsOf(copy, this.#backups, latestPlausibleMs(store.view, claimants, clock.now()));
  }

  async #recoverTo(group: Group, target: Node, missed: readonly VolumeCopy[]): Promise<void> {
    const modules = this.#modules;
    const client = this.#client;
    const all = group.copies.map((copy) => ({
      copy,
      to: placeOn(modules.store.view, group, copy, target),
    }));
    using change = new Switch(group, target.id, modules, client);
    const leases = new LeaseSet();
    const leased: Refilled[] = [];
    let used: ReadonlyMap<PlacedVolume, StoredBackup>;
    try {
      for (const one of all) {
        leases.add(leaseVolume(modules, { nodeId: this.#request.nodeId, volume: one.copy }));
        leases.add(leaseVolume(modules, one.to));
        leased.push(one);
      }
      // 1. Unpack beside the volumes. If that fails, the replicas and their data are as before.
      const live = new Set(
        all.flatMap(({ copy }) => [...liveAmong(modules.store.view, copy, this.#allFilesOf(copy))]),
      );
      used = await fillFromSets(
        new Map(all.map(({ copy, to }) => [to, this.#allFilesOf(copy)])),
        live,
        modules,
        client,
      );
      for (const { copy, to } of all) {
        const [newest] = this.#allFilesOf(copy);
        if (!newest || newest.id === used.get(to)?.id) continue;
        const flaw = live.has(newest)
          ? "was made while another service could write to it. To use it"
          : "is not from a sound set of all these volumes. To use it, unless it is damaged itself";
        warn(
          client,
          `Volume ${copy.name} has the newer backup ${newest.id}, which ${flaw}: swarm backup save, and swarm backup volume restore`,
        );
      }
      for (const task of group.tasks) {
        const own = all.filter(
          ({ copy }) => sourceOf(modules.store.view, task, copy) !== undefined,
        );
        const misfit = misfitOf(
          replicaName(task),
          own.flatMap(({ to }) => used.get(to) ?? []),
        );
        if (misfit !== "") warn(client, misfit);
      }
      // 2. Unpacking can take long, so check the target again. Its volume list shows whether it is the lost machine,
      // rejoined.
      await refreshRecords(modules, target.id, client);
      mustStillBeLost(modules.store.view, group);
      const obstacle = obstacleFor(
        modules.store,
        group,
        modules.store.view.node.resolve(target.id),
      );
      if (obstacle !== "")
        throw new SwarmError(
          "aborted",
          `node ${hostnameOf(target)} no longer suits. Try again, or ${obstacle}`,
        );
      // 3. The order matters: stop the replicas, mark the target volumes as superseded (so that no task starts on
      // them), exchange the data, and only then assign the volumes. If the leader is lost in between, no replica starts
      // on a partly restored set.
      await change.stop(this.#request.nodeId);
      const ownerships = await change.supersedeTargets(all);
      for (const [at, { copy, to }] of all.entries()) {
        const labels = labelsOf(modules.store.view, group, copy);
        const commit = { overwrite: true, labels, ownership: ownerships[at] };
        await commitIncoming(to, commit, modules, client);
      }
      // Remove the temporary volumes before the replicas are released, so that the volumes' leases end soon after the
      // release.
      for (const { to } of leased.splice(0)) await discardIncoming(modules, to);
      await change.handOver(all, missed);
    } finally {
      for (const { to } of leased) await discardIncoming(modules, to);
      leases[Symbol.dispose]();
    }
    for (const [to, file] of used)
      client.report({
        step: "recovered",
        subject: to.volume.name,
        node: hostnameOf(target),
        backup: file.id,
        ageMs: modules.clock.now() - madeAtMs(file),
      });
    await refreshRecords(modules, target.id, client);
    await change.untilRunning();
    for (const { copy, to } of isGlobal(group) ? [] : all)
      warn(
        client,
        `The copy on ${copy.hostname} may be newer, and stays protected. To give it up: swarm volume choose ${shellWord(to.volume.name)} --node ${shellWord(hostnameOf(target))}`,
      );
  }
}

/** One attempt at a recovery. It skips what is recovered already, continues after a failed volume, and throws at the end. */
export async function recoverNode(
  { subject }: DataOperation,
  request: RecoveryOperation,
  modules: DataModules,
  client: Client,
): Promise<void> {
  const { store } = modules;
  if (request.to !== "") store.view.node.resolve(request.to);
  const lostId = request.nodeId;
  mustBeLost(store.view, lostId);
  const { groups, skipped } = planRecovery(store.view, lostId);
  for (const { copy, why } of skipped)
    warn(client, `Volume ${copy.name} is left out, because ${why}.`);
  if (groups.length === 0)
    return warn(client, `Node ${subject} has no volumes that need to be recovered.`);
  // Wait long only during a restore of the swarm. Otherwise an unreachable repository would delay a recovery from the
  // nodes' backups.
  const isRestoring = [...store.view.offsite.all()].some((one) => one.isRestoring);
  const waitMs = isRestoring ? OFFSITE_WAIT_MS : undefined;
  const catalog = await findBackups(modules, "", client.signal, waitMs);
  for (const { nodeId, reason } of catalog.skippedNodes)
    if (nodeId !== lostId) warn(client, `There may be newer backups, but ${reason}.`);
  const recovery = new Recovery(request, catalog, modules, client);
  const failures: string[] = [];
  for (const group of groups)
    await recovery.recover(group).catch((error: unknown) => {
      if (client.signal.aborted || !isSwarmError(error)) throw error;
      const names = group.copies.map(({ name }) => name).join(", ");
      failures.push(error.code === "not-found" ? error.message : `${names}: ${error.message}`);
    });
  if (failures.length === 0) return;
  const text = `not all volumes of node ${subject} are back:\n${failures.map((one) => `  ${one}\n`).join("")}"swarm backup ls" lists the backups. To try again: swarm backup recover ${shellWord(subject)}`;
  // Suggest starting empty only if every node and the repository answered, so that there certainly is no backup.
  const volumes = catalog.skippedNodes.every(({ nodeId }) => nodeId === lostId)
    ? recovery.unsaved
    : [];
  const giveUp = emptyStartAdvice({ node: subject, volumes, directories: [] });
  const rest = `\nOnly its machine has the data of ${namesText(volumes)}. ${giveUp}`;
  throw failedPrecondition(volumes.length > 0 ? text + rest : text);
}
