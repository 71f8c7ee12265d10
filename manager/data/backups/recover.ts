/** Restores the volumes of a lost node from their latest backups on other nodes, and starts their replicas there. */
import { humanDuration } from "../../../lib/ago.ts";
import { isSwarmError, SwarmError } from "../../../lib/errors.ts";
import { unsealed } from "../../../lib/sealed-stream.ts";
import { shellWord } from "../../../lib/words.ts";
import type { Node, RecoverWork, StoredBackup, VolumeCopy } from "../../../proto/generated.ts";
import { discardIncoming, leaseVolume } from "../incoming.ts";
import { LeaseSet } from "../leases.ts";
import type { Client, DataModules } from "../modules.ts";
import { hostnameOf } from "../node-calls.ts";
import { readCatalog, readFile } from "./catalog.ts";
import {
  labelsOf,
  lostNodeId,
  mustBeLost,
  obstacleFor,
  placeOn,
  planRecovery,
  predecessorOf,
  targetsFor,
  type Group,
} from "./recover-plan.ts";
import { Switch, type Refilled } from "./recover-switch.ts";
import { commitIncoming, fillIncoming, refreshRecords } from "./restore.ts";
import { backupsOf, hasUnknownOrigin, latestPlausibleMs, madeAtMs } from "./retention.ts";

/** Maximum number of nodes tried for one group, if their disks are too small. */
const TARGETS_MAX = 3;

function noBackup({ name }: VolumeCopy): string {
  return `volume ${name} has no backup`;
}

/** One run of `swarm volume recover`. */
class Recovery {
  readonly #request: RecoverWork;
  readonly #lostId: string;
  readonly #backups: readonly StoredBackup[];
  readonly #modules: DataModules;
  readonly #client: Client;

  constructor(
    request: RecoverWork,
    { lostId, backups }: { readonly lostId: string; readonly backups: readonly StoredBackup[] },
    modules: DataModules,
    client: Client,
  ) {
    this.#request = request;
    this.#lostId = lostId;
    this.#backups = backups;
    this.#modules = modules;
    this.#client = client;
  }

  /** Recovers a group. Throws unless all its volumes are recovered, and its replicas run. */
  async recover(whole: Group): Promise<void> {
    for (const copy of whole.copies) this.#refuseIfOutdone(copy);
    const lacking = whole.copies.filter((copy) => this.#filesOf(copy).length === 0);
    const group = { ...whole, copies: whole.copies.filter((copy) => !lacking.includes(copy)) };
    const lack = lacking.map(noBackup).join(", ");
    if (group.copies.length === 0) throw new SwarmError("not-found", lack);
    if (lack !== "" && !this.#request.partial) {
      const others = group.copies.map(({ name }) => name).join(", ");
      const text = `${lack}, and its replicas use ${others} too. To recover that and start them without the rest, add --partial`;
      throw new SwarmError("not-found", text);
    }
    const targets = targetsFor(this.#modules.store, group, this.#request.to).slice(0, TARGETS_MAX);
    for (const target of targets)
      try {
        await this.#recoverTo(group, target);
        break;
      } catch (error) {
        if (!isSwarmError(error, "exhausted") || target === targets.at(-1)) throw error;
        this.#warn(error.message);
      }
    if (lack !== "") throw new SwarmError("not-found", lack);
  }

  /** Throws if a move left newer data on another node than the backups have. Only the user may revert to that copy. */
  #refuseIfOutdone(copy: VolumeCopy): void {
    const { store, clock } = this.#modules;
    const [earlier, [file]] = [predecessorOf(store.view, copy), this.#filesOf(copy)];
    if (!earlier || (file && madeAtMs(file) >= earlier.lastUsedAtMs)) return;
    const age = (atMs: number): string => humanDuration(clock.now() - atMs).toLowerCase();
    const lack = file
      ? `the latest backup of volume ${copy.name} is ${age(madeAtMs(file))} old`
      : noBackup(copy);
    throw new SwarmError(
      "not-found",
      `${lack}, but node ${earlier.hostname} has a${file ? " newer" : "n earlier"} copy from before a move` +
        `${earlier.lastUsedAtMs > 0 ? `, last used ${age(earlier.lastUsedAtMs)} ago` : ""}. ` +
        `To go on with that: swarm volume choose ${shellWord(copy.name)} --node ${shellWord(earlier.hostname)}`,
    );
  }

  #warn(message: string): void {
    this.#client.report({ step: "warning", message });
  }

  #filesOf(copy: VolumeCopy): readonly StoredBackup[] {
    const { store, clock } = this.#modules;
    const claimants = copy.claims.flatMap(({ service }) => [...store.view.service.named(service)]);
    return backupsOf(copy, this.#backups, latestPlausibleMs(claimants, clock.now()));
  }

  async #recoverTo(group: Group, target: Node): Promise<void> {
    const [modules, client] = [this.#modules, this.#client];
    const all = group.copies.map((copy) => ({
      copy,
      to: placeOn(modules.store.view, group, copy, target),
    }));
    using change = new Switch(group, target.id, modules, client);
    const leases = new LeaseSet();
    const leased: Refilled[] = [];
    const used = new Map<Refilled, StoredBackup>();
    try {
      for (const one of all) {
        leases.add(leaseVolume(modules, { nodeId: this.#lostId, volume: one.copy }));
        leases.add(leaseVolume(modules, one.to));
        leased.push(one);
      }
      for (const one of all) used.set(one, await this.#fill(one));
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
      await change.stop(this.#lostId);
      for (const { copy, to } of all) {
        const labels = labelsOf(modules.store.view, group, copy);
        await commitIncoming(to, { overwrite: true, labels }, modules, client);
      }
      // Done before the replicas are released, so that the volumes are unlocked soon afterwards.
      for (const { to } of leased.splice(0)) await discardIncoming(modules, to);
      await change.handOver(all);
    } finally {
      for (const { to } of leased) await discardIncoming(modules, to);
      leases[Symbol.dispose]();
    }
    for (const [{ to }, file] of used)
      client.report({
        step: "recovered",
        subject: to.volume.name,
        node: hostnameOf(target),
        backup: file.id,
        ageMs: modules.clock.now() - madeAtMs(file),
      });
    await refreshRecords(modules, target.id, client);
    await change.untilRunning();
    for (const { copy, to } of all)
      this.#warn(
        `The copy on ${copy.hostname} may be newer, and stays protected. To give it up: swarm volume choose ${shellWord(to.volume.name)} --node ${shellWord(hostnameOf(target))}`,
      );
  }

  /** Unpacks the latest intact backup. Only damage causes a fallback to an older one: other errors may be transient. */
  async #fill({ copy, to }: Refilled): Promise<StoredBackup> {
    const [modules, client] = [this.#modules, this.#client];
    for (const file of this.#filesOf(copy))
      try {
        const content = (signal: AbortSignal): AsyncIterable<Uint8Array> =>
          this.#open(file, signal);
        const backup = { content, overwrite: true, neededBytes: file.sizeBytes };
        const manifest = await fillIncoming(to, backup, modules, client);
        if (!manifest && !hasUnknownOrigin(file))
          throw new SwarmError("invalid", "it has no manifest");
        if (hasUnknownOrigin(file))
          this.#warn(
            `Backup ${file.id} is from Skep 0.3.0, which did not note its node or checksums: check the data.`,
          );
        return file;
      } catch (error) {
        if (!isSwarmError(error, "invalid")) throw error;
        this.#warn(`Backup ${file.id} on ${file.hostname} cannot be used: ${error.message}`);
      }
    throw new SwarmError("not-found", `volume ${copy.name} has no backup that is sound`);
  }

  async *#open(file: StoredBackup, signal: AbortSignal): AsyncIterable<Uint8Array> {
    const modules = this.#modules;
    const passphrase = async (): Promise<string> => {
      const known = this.#request.passphrase || (await modules.backupPassphrase?.());
      if (known) return known;
      const text = `backup ${file.id} is encrypted, and the leader has no passphrase: add --passphrase-file`;
      throw new SwarmError("failed-precondition", text);
    };
    try {
      yield* unsealed(readFile(modules, file, signal), passphrase);
    } catch (error) {
      // Damage at the start looks like a wrong passphrase. The file's checksum distinguishes the two.
      if (isSwarmError(error, "unauthenticated"))
        for await (const _ of readFile(modules, file, signal));
      throw error;
    }
  }
}

/** See `RecoverWork`. Continues after a failed volume, and throws at the end. */
export async function recoverNode(
  request: RecoverWork,
  modules: DataModules,
  client: Client,
): Promise<void> {
  const { store, records } = modules;
  const warn = (message: string): void => client.report({ step: "warning", message });
  records.mustBeKept();
  if (request.to !== "") store.view.node.resolve(request.to);
  const lostId = lostNodeId(store.view, request.node);
  mustBeLost(store.view, lostId);
  const { groups, skipped } = planRecovery(store.view, lostId);
  for (const { copy, why } of skipped) warn(`Volume ${copy.name} is left out, because ${why}.`);
  if (groups.length === 0)
    return warn(`Node ${request.node} has no volumes that need to be recovered.`);
  const { backups, unasked } = await readCatalog(modules, "", client.signal);
  for (const { nodeId, reason } of unasked)
    if (nodeId !== lostId) warn(`There may be newer backups, but ${reason}.`);
  const recovery = new Recovery(request, { lostId, backups }, modules, client);
  const failures: string[] = [];
  for (const group of groups)
    await recovery.recover(group).catch((error: unknown) => {
      if (client.signal.aborted || !isSwarmError(error)) throw error;
      const names = group.copies.map(({ name }) => name).join(", ");
      failures.push(error.code === "not-found" ? error.message : `${names}: ${error.message}`);
    });
  if (failures.length === 0) return;
  const text = `not all volumes of node ${request.node} are back:\n${failures.map((one) => `  ${one}\n`).join("")}"swarm volume backups" lists the backups. To try again: swarm volume recover ${shellWord(request.node)}`;
  throw new SwarmError("failed-precondition", text);
}
