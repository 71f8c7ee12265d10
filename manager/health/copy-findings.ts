/**
 * The findings derived from the swarm's records of local volumes: one for each volume that needs a user's attention. A
 * "copy" is the volume of that name on one node.
 */
import { isBackedUp } from "../../contract/views/backups.ts";
import { userName } from "../../contract/views/inventory.ts";
import { serviceName } from "../../contract/views/swarm.ts";
import { localVolumes } from "../../contract/views/volumes.ts";
import { isSpread } from "../../contract/spread.ts";
import { ago } from "../../lib/ago.ts";
import type { NodeVolume } from "../../contract/api/data-types.ts";
import type { KnownFinding } from "../../contract/api/skep-types.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import { databaseFilesOf } from "../../contract/database.ts";
import { groupBy } from "../../lib/group-by.ts";
import { formatBytes } from "../../lib/units.ts";
import { shellWord } from "../../lib/words.ts";
import { aboutService, CLUSTER, COMPARE_COPIES } from "./check.ts";
import type { Facts } from "./facts.ts";
import { isImageVolume } from "../../contract/image-volume.ts";
import { leftImageVolume } from "./image-volume-findings.ts";
import { unsharedFile } from "./changed-file-checks.ts";

/** Maximum number of a volume's copies that are described; the rest are counted. */
const DESCRIBED_MAX = 6;

type User = NodeVolume["Users"][number];
type Words = Pick<KnownFinding, "Code" | "Cause" | "Evidence" | "Next"> &
  Partial<Pick<KnownFinding, "Level">>;

function nodeOf({ Node, NodeID }: NodeVolume): string {
  return Node || NodeID;
}

function describe(copy: NodeVolume, nowMs: number): string {
  const users = copy.Users.filter(({ HasLeft }) => !HasLeft).map(userName);
  const facts = [
    copy.Size >= 0 ? formatBytes(copy.Size) : "size unknown",
    copy.ChangedAt && `changed ${ago(copy.ChangedAt, nowMs).toLowerCase()}`,
    users.length > 0
      ? `used by ${users.join(", ")}`
      : copy.LastUsedAt && `last used ${ago(copy.LastUsedAt, nowMs).toLowerCase()}`,
  ];
  return `node ${nodeOf(copy)} (${facts.filter(Boolean).join(", ")})`;
}

function describeAll(copies: readonly NodeVolume[], nowMs: number): string {
  const more = copies.length > DESCRIBED_MAX ? [`${copies.length - DESCRIBED_MAX} more`] : [];
  return [...copies.slice(0, DESCRIBED_MAX).map((copy) => describe(copy, nowMs)), ...more].join(
    "; ",
  );
}

function choose(copy: NodeVolume): string {
  return `swarm volume choose ${shellWord(copy.Name)} --node ${shellWord(nodeOf(copy))}`;
}

/** Advice for returning the replica to the data of `copy`. */
function wayBack(copy: NodeVolume, { nodes = [] }: Facts): string {
  const node = nodes.find(({ ID }) => ID === copy.NodeID);
  if (node?.Status.State === "ready") return choose(copy);
  const recover = `swarm backup recover ${shellWord(nodeOf(copy))}`;
  return node
    ? `start node ${nodeOf(copy)}, then ${choose(copy)}; if it is lost, ${recover}`
    : recover;
}

function left(
  copies: readonly NodeVolume[],
  user: User,
  all: readonly NodeVolume[],
  facts: Facts,
): Words | undefined {
  const [old] = copies;
  if (!old) return undefined;
  const isIt = ({ Service, Slot }: User): boolean => Service === user.Service && Slot === user.Slot;
  const now = all.find(({ Users }) => Users.some((one) => isIt(one) && !one.HasLeft));
  if (now && copies.every(({ DataID }) => !DataID))
    return {
      Code: "volumes-left-behind",
      Cause: `${userName(user)} has several copies of local volume ${old.Name}, and it is not known how their data differs`,
      Evidence:
        `it uses the one on ${describe(now, facts.nowMs)}; there is also data on ${describeAll(copies, facts.nowMs)}. ` +
        `If its present data is right, this gives the rest up: ${choose(now)}`,
      Next: COMPARE_COPIES,
    };
  if (isImageVolume(old.Name)) return leftImageVolume(old, user, now, facts);
  if (now && copies.every(({ DataID }) => DataID === now.DataID))
    return {
      Code: "volumes-left-behind",
      Cause: `${userName(user)} goes on from a backup of local volume ${old.Name}`,
      Evidence:
        `what it wrote after that backup is only on ${describeAll(copies, facts.nowMs)}. ` +
        `If that node is back, this returns to its data: ${choose(old)}. This gives that data up: ${choose(now)}`,
      Next: COMPARE_COPIES,
    };
  const ways = now
    ? ` To go back to that, and give up what it has written since: ${wayBack(old, facts)}. To keep the new data instead: ${choose(now)}`
    : "";
  return {
    Code: "volumes-left-behind",
    Cause: `${userName(user)} left local volume ${old.Name} behind`,
    Evidence:
      `it went on without that data${now ? `, on ${describe(now, facts.nowMs)}` : ""}; ` +
      `the earlier data is on ${describeAll(copies, facts.nowMs)}.${ways}`,
    Next: now ? COMPARE_COPIES : wayBack(old, facts),
  };
}

/**
 * When the copy was last used. For a copy that the swarm has only found on a node, no use is recorded, so its change
 * time is taken.
 */
function lastUseMs({ LastUsedAt, ChangedAt }: NodeVolume): number {
  return Date.parse(LastUsedAt ?? "") || Date.parse(ChangedAt ?? "") || 0;
}

/**
 * Names the superseded copies (moved, replaced, or not chosen by a user) that a replica could go back to; empty if
 * there are none.
 */
function olderCopies(all: readonly NodeVolume[], { nowMs, nodes = [] }: Facts): string {
  const older = all
    .filter(({ State, NodeID }) => State === "superseded" && nodes.some(({ ID }) => ID === NodeID))
    .toSorted((a, b) => lastUseMs(b) - lastUseMs(a));
  const [latest] = older;
  if (!latest) return "";
  return `Older data is on ${describeAll(older, nowMs)}. To go on with that: ${choose(latest)}. `;
}

function gone(copy: NodeVolume, user: User, all: readonly NodeVolume[], facts: Facts): Words {
  const name = shellWord(copy.Name);
  const node = shellWord(nodeOf(copy));
  const older = olderCopies(all, facts);
  if (copy.Trouble === "deleted")
    return {
      Code: "volume-deleted",
      Cause: `volume ${copy.Name} of ${userName(user)} is missing on node ${nodeOf(copy)}, or has lost data`,
      Evidence: `it was deleted there, or the machine is new or was put back to a snapshot. That was noticed ${ago(copy.DeletedAt, facts.nowMs).toLowerCase()}. ${older}To fill it from a backup: swarm backup restore ${shellWord(userName(user))}. To go on without its data: ${choose(copy)} --empty`,
      Next: `swarm backup ls ${name}`,
    };
  // Only a note for a global service: its other tasks run as before, and the node may have been removed for good.
  if (copy.Users.every(({ Slot }) => !Slot))
    return {
      Code: "volume-not-placed",
      Level: "note",
      Cause: `no node has the data that the global service ${user.Service} had in volume ${copy.Name} on node ${nodeOf(copy)}, which was removed`,
      Evidence: `if a backup has it, a new node can get it: swarm backup recover ${node} --to NODE. If it is not needed: swarm volume rm --force --node ${shellWord(copy.NodeID)} ${name}`,
      Next: `swarm backup ls ${name}`,
    };
  return {
    Code: "volume-node-removed",
    Cause: `volume ${copy.Name} of ${userName(user)} is on node ${nodeOf(copy)}, which was removed`,
    Evidence: `no other node has its latest data, which returns if that machine joins again. ${older}To go on without it: swarm volume choose ${name} --node NODE --empty`,
    Next:
      isImageVolume(copy.Name) &&
      !facts.services?.some((one) => serviceName(one) === user.Service && isBackedUp(one))
        ? "swarm join-token worker"
        : `swarm backup recover ${node}`,
  };
}

/**
 * Advice for a service whose replicas use separate copies of the same data.
 * @param merge how to bring the files together
 * @param giveUp the sentence with the command that discards one copy
 */
export function joiningAdvice(
  spec: ServiceSpec | undefined,
  merge: string,
  giveUp: string,
): string {
  if (!spec || databaseFilesOf(spec).length === 0)
    return `${merge}. ${giveUp}. That suits only programs that can write to one directory at once. If each node is meant to have its own, set max_replicas_per_node or a placement preference`;
  const step =
    (spec.Mode?.Replicated?.Replicas ?? 1) > 1
      ? "deploy it with one replica"
      : `add what you need from the other by a dump. ${giveUp}`;
  return `These are separate databases, whose files cannot be mixed. If that is meant, set max_replicas_per_node: 1. To keep one, ${step}`;
}

/**
 * The finding for a service whose replicas use different copies of one volume. It advises keeping the copy of the first
 * replica.
 */
function divided(copies: readonly NodeVolume[], service: string, facts: Facts): Words | undefined {
  const uses = copies
    .flatMap((copy) => copy.Users.map((user) => ({ copy, user })))
    .filter(({ user }) => user.Service === service && !user.HasLeft)
    .toSorted((a, b) => a.user.Slot - b.user.Slot);
  const main = uses[0]?.copy;
  const other = uses.find(({ copy }) => copy !== main);
  const spec = facts.services?.find((one) => serviceName(one) === service)?.Spec;
  if (!main || !other || (spec && isSpread(spec))) return undefined;
  const [name, node] = [main.Name, nodeOf(other.copy)];
  return {
    Code: "volume-divided",
    Cause: `the replicas of ${service} have separate copies of volume ${name}, and do not see each other's files`,
    Evidence:
      `${describeAll([...new Set(uses.map(({ copy }) => copy))], facts.nowMs)}. ` +
      joiningAdvice(
        spec,
        `Save the copy on ${node}, and add the files that you need to the one on ${nodeOf(main)} with swarm compose cp`,
        `This then gives up the copy on ${node}: ${choose(main)} --replica ${shellWord(userName(other.user))}`,
      ),
    Next: `swarm backup volume save --node ${shellWord(node)} ${shellWord(name)} ${shellWord(`${name}-${node}.tar`)}`,
  };
}

/**
 * The replicas that have left the copy behind. A replica that was scaled away is omitted if a lower slot of its service
 * has left the copy too.
 */
function leaversOf({ Users }: NodeVolume, { services = [] }: Facts): readonly User[] {
  const all = Users.filter(({ HasLeft }) => HasLeft);
  return all.filter(({ Service, Slot }) => {
    const { Mode } = services.find((one) => serviceName(one) === Service)?.Spec ?? {};
    const isAway = Slot > (Mode?.Replicated?.Replicas ?? Infinity);
    return !isAway || !all.some((one) => one.Service === Service && one.Slot < Slot);
  });
}

/** The findings about the copies of one volume, each with the name of its service; empty if none is known. */
function findingsOf(
  all: readonly NodeVolume[],
  facts: Facts,
): readonly (readonly [string, Words])[] {
  const having = (trouble: NodeVolume["Trouble"]): readonly NodeVolume[] =>
    all.filter(({ Trouble }) => Trouble === trouble);
  const found: (readonly [string, Words])[] = [];
  for (const copy of [...having("deleted"), ...having("node-removed")])
    for (const user of copy.Users.slice(0, 1))
      found.push([user.Service, gone(copy, user, all, facts)]);
  const leavers = having("left").flatMap((copy) => leaversOf(copy, facts));
  for (const [name, user] of new Map(leavers.map((one) => [userName(one), one]))) {
    const copies = having("left").filter(({ Users }) =>
      Users.some((one) => one.HasLeft && userName(one) === name),
    );
    const words = left(copies, user, all, facts);
    if (words) found.push([user.Service, words]);
  }
  const sharers = having("divided").flatMap(({ Users }) => Users.map(({ Service }) => Service));
  const ofFile = unsharedFile(having("divided"), facts);
  if (ofFile) found.push([sharers[0] ?? "", ofFile]);
  for (const service of new Set(ofFile ? [] : sharers)) {
    const words = divided(having("divided"), service, facts);
    if (words) found.push([service, words]);
  }
  const unclear = having("unclear");
  const [first] = unclear;
  if (first) {
    const mounting = facts.services?.find(({ Spec }) => localVolumes(Spec).includes(first.Name));
    const service =
      unclear.flatMap(({ Users }) => Users)[0]?.Service ?? (mounting && serviceName(mounting));
    found.push([
      service ?? "",
      {
        Code: "volume-copies-unclear",
        Cause: `it is not known which copy of volume ${first.Name} is the current one`,
        Evidence: describeAll(unclear, facts.nowMs),
        Next: `swarm volume choose ${shellWord(first.Name)} --node NODE`,
      },
    ]);
  }
  return found;
}

/**
 * The findings about copies of volumes. Each lasts until a user has chosen a copy, restored one, or removed the
 * service.
 */
export function copyFindings(
  volumes: readonly NodeVolume[],
  facts: Facts,
): readonly KnownFinding[] {
  const byName = groupBy(volumes, ({ Runtime, Name }) => `${Runtime}/${Name}`);
  const services = new Map(facts.services?.map((service) => [serviceName(service), service]));
  return [...byName.values()]
    .flatMap((copies) => findingsOf(copies, facts))
    .map(([name, words]) => {
      const service = services.get(name);
      return { Level: "warning", ...words, Subject: service ? aboutService(service) : CLUSTER };
    });
}
