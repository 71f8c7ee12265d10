/** What retiring a node takes, and what stands in the way. Pure. */
import type { LeftData, MovesPlan, NodeVolume } from "../../contract/api/data-types.ts";
import { nameIn } from "../../contract/api/image.ts";
import { leftDataText } from "../../contract/left-data.ts";
import { isReplacedName } from "../../contract/local-volume.ts";
import { counted, namesText } from "../../lib/counted.ts";
import { groupBy } from "../../lib/group-by.ts";
import { quorumOf } from "../../lib/quorum.ts";
import { shellWord } from "../../lib/words.ts";
import { copyLines, isRecoverable } from "../calls/node-data.ts";
import { quorumNow } from "../views/quorum.ts";
import { nodeName } from "../../contract/views/swarm.ts";
import { nodeAddress } from "./destinations.ts";
import type { Obstacle } from "./prerequisites.ts";
import type { RecordedData, RetireFacts } from "./retire-facts.ts";
import { isOnlyOn } from "../views/only-sets.ts";

export type Waiver = "--force" | "--gone" | "--leave-backups" | "--leave-data" | "--leave-images";

export interface RetireObstacle extends Obstacle {
  /**
   * The flag with which the user accepts the obstacle and retires the node anyway. Without one, it has to be solved.
   */
  readonly waiver?: Waiver;
  /** Identifiers of what the obstacle is about. Unlike its text, they stay the same while the node is emptied. */
  readonly keys: readonly string[];
}

const wordFor = ({ node }: RetireFacts): string => shellWord(nodeName(node));

const replicaText = ({ Service, Slot }: Pick<LeftData, "Service" | "Slot">): string =>
  Slot === 0 ? Service : `${Service}.${Slot}`;

export function movesOf({ data }: RetireFacts): MovesPlan["Moves"] {
  return "Moves" in data ? data.Moves : [];
}

export function isManager({ node }: Pick<RetireFacts, "node">): boolean {
  return node.Spec.Role === "manager" || node.ManagerStatus !== undefined;
}

function managerObstacles(facts: RetireFacts): readonly RetireObstacle[] {
  const { node, nodes, loss } = facts;
  if (!isManager(facts)) return [];
  const { total, up } = quorumNow(nodes.filter(({ ID }) => ID !== node.ID));
  const common = { Subject: "managers", keys: ["managers"] };
  if (total === 0) {
    const Remedy =
      nodes.length > 1
        ? "make another node a manager: swarm node promote NODE"
        : "add the machine that replaces it: swarm node add --role manager HOST";
    return [{ ...common, Cause: `${nodeName(node)} is the last manager`, Remedy }];
  }
  if (up < quorumOf(total)) {
    const Cause = `only ${up} of the other ${counted(total, "manager")} can be reached, so the swarm would lose its quorum`;
    return [{ ...common, Cause, Remedy: "start the managers that are down, or retire them first" }];
  }
  return (loss.Unreached ?? []).map(({ Hostname, Addr, From }) => ({
    Subject: "managers",
    Cause: `${Hostname} may lead next, but ${namesText(From)} cannot reach it at ${Addr}`,
    Remedy: "open that port",
    waiver: "--force",
    keys: [`unreached ${Hostname}`],
  }));
}

const chooseAdvice = (path: string): string =>
  `copy the files to another node, and run: swarm volume choose ${shellWord(path)} --node NODE`;

const saveAdvice = (volume: string, node: string): string =>
  `save it with "swarm backup volume save --node ${node} ${shellWord(volume)} FILE"`;

function leftRemedy({ Kind, Name }: Pick<LeftData, "Kind" | "Name">, node: string): string {
  if (Kind === "bind") return `stop the service, ${chooseAdvice(Name)}`;
  if (Kind === "device") return "copy its files into a named volume, and mount that instead";
  if (Kind === "anonymous")
    return "copy its files out with swarm cp, and mount a named volume there";
  const save = saveAdvice(Name, node);
  const remove = `swarm volume rm --node ${node} ${shellWord(Name)}`;
  return Kind === "global" ? save : `${save}, and delete it with "${remove}"`;
}

function leftObstacle(left: LeftData, node: string): RetireObstacle {
  const { Kind, Name, Service } = left;
  const Cause = leftDataText(left);
  if (Kind === "waits-for-machine") {
    const Remedy = "make room for its whole stack on another node";
    return { Subject: "replicas", Cause, Remedy, waiver: "--force", keys: [`replicas ${Service}`] };
  }
  // No flag waives data whose move is blocked: a user who gives up a cache with --leave-data must not lose a database
  // with it.
  if (Kind === "blocked") {
    const Remedy = `solve that, if necessary with another node, or remove the service: swarm service rm ${shellWord(Service)}`;
    return { Subject: "data", Cause, Remedy, keys: [`blocked ${Name}`] };
  }
  const places: Partial<Record<LeftData["Kind"], string>> = {
    anonymous: `path ${Service}`,
    bind: "directory",
  };
  const keys = [`${places[Kind] ?? "volume"} ${Name}`];
  return { Subject: "data", Cause, Remedy: leftRemedy(left, node), waiver: "--leave-data", keys };
}

function setAsideObstacle(Name: string, node: string): RetireObstacle {
  const common = { Subject: "data", waiver: "--leave-data", keys: [`volume ${Name}`] } as const;
  if (isReplacedName(Name)) {
    const Cause = `volume ${Name} has the only copy of data that a restore or a move has replaced`;
    return { ...common, Cause, Remedy: leftRemedy({ Kind: "unused", Name }, node) };
  }
  return {
    ...common,
    Cause: `volume ${Name} is superseded, but a newer copy may be missing, empty, or on a node that is not ready`,
    Remedy: `start the nodes that are down, and check the copies with "swarm volume ls -o wide". To keep this one, ${saveAdvice(Name, node)}`,
  };
}

/** The directories that no replica on the node mounts, as after `swarm down`. */
function directoryObstacles(plan: MovesPlan): readonly RetireObstacle[] {
  const { Left, Directories = [], SeparateDirectories = [] } = plan;
  const mounted = new Set(Left.flatMap(({ Kind, Name }) => (Kind === "bind" ? Name : [])));
  const paths = [...Directories, ...SeparateDirectories].filter((path) => !mounted.has(path));
  return paths.map((path) => ({
    Subject: "data",
    Cause: `the directory ${path} may have the data of a service that was removed or does not run, and is not copied`,
    Remedy: Directories.includes(path) ? chooseAdvice(path) : "copy the files that you still need",
    waiver: "--leave-data",
    keys: [`directory ${path}`],
  }));
}

function downObstacles(facts: RetireFacts, data: RecordedData): readonly RetireObstacle[] {
  const { node } = facts;
  const lost = (Cause: string, Remedy: string, keys: readonly string[]): RetireObstacle => ({
    Subject: "data",
    Cause,
    Remedy,
    waiver: "--leave-data",
    keys,
  });
  const remedyOf = (copy: NodeVolume): string =>
    isRecoverable(copy)
      ? `restore them on other nodes: swarm backup recover ${wordFor(facts)}`
      : "start the machine";
  const volumes = [...groupBy(data.copies, remedyOf)].map(([remedy, copies]) =>
    lost(
      `these volumes cannot be moved: ${copyLines(copies).join("; ")}`,
      remedy,
      copies.map(({ Name }) => `volume ${Name}`),
    ),
  );
  return [
    {
      Subject: nodeName(node),
      Cause: `it is ${node.Status.State}, so nothing can be moved, and the backups on it are unknown`,
      Remedy: "start the machine and its swarmd, unless it is off for good",
      waiver: "--gone",
      keys: ["down"],
    },
    ...volumes,
    ...data.directories.map((path) =>
      lost(`the directory ${path} cannot be copied`, "start the machine", [`directory ${path}`]),
    ),
    ...data.outcomes.map((line) => lost(line, "start the machine", [line])),
    ...(data.failure === ""
      ? []
      : [lost(`its volumes are unknown: ${data.failure}`, "start the machine", ["volumes"])]),
  ];
}

/**
 * The replicas that could run on no other node. The forecast (`loss`) assumes that no data is moved, so it also counts
 * the replicas that will be moved with theirs. Those, and the ones with another obstacle, are subtracted.
 */
function replicaObstacles(facts: RetireFacts, data: MovesPlan): readonly RetireObstacle[] {
  const tied = data.Left.filter(({ Kind }) => Kind === "blocked" || Kind === "waits-for-machine");
  const judged = groupBy(
    [...data.Moves.flatMap(({ Replicas }) => Replicas), ...tied],
    (one) => one.Service,
  );
  const global = new Set(
    facts.services.flatMap(({ ID, Spec }) => (Spec.Mode?.Global || Spec.Mode?.GlobalJob ? ID : [])),
  );
  return facts.loss.Services.flatMap(({ ServiceID, Name, Lost, Explanation, BelowMinimum }) => {
    const others = new Set(judged.get(Name)?.map(({ Slot }) => Slot)).size;
    const stuck = global.has(ServiceID) ? 0 : Lost - others;
    const Cause =
      stuck > 0
        ? `${counted(stuck, "replica")} of ${Name} would run on no other node: ${Explanation}`
        : others === 0 && BelowMinimum;
    if (!Cause) return [];
    const Remedy = "add a node, or change the service's placement or replicas";
    return { Subject: "replicas", Cause, Remedy, waiver: "--force", keys: [`replicas ${Name}`] };
  });
}

function backupObstacles(facts: RetireFacts): readonly RetireObstacle[] {
  const { node, backups, data } = facts;
  const common = { Subject: "backups", waiver: "--leave-backups" } as const;
  const skipped = backups.SkippedNodes.find(({ NodeID }) => NodeID === node.ID);
  if (skipped && "Moves" in data) {
    const Cause = `those on ${nodeName(node)} are unknown: ${skipped.Reason}`;
    return [{ ...common, Cause, Remedy: "swarm doctor", keys: ["backups"] }];
  }
  const only = backups.Backups.filter((backup) => isOnlyOn(backup, node.ID));
  return [...groupBy(only, ({ Volume }) => Volume)].map(([volume, all]) => ({
    ...common,
    Cause: `only ${nodeName(node)} has ${counted(all.length, "backup")} of volume ${volume}`,
    Remedy: `list them with "swarm backup ls ${shellWord(volume)}". Copy them off-site, or save them with "swarm backup save BACKUP FILE"`,
    keys: all.map(({ ID }) => `backup ${ID}`),
  }));
}

/**
 * An obstacle if the off-site repository is a directory on a manager's own disk. It applies to a worker too, which may
 * have been demoted just before.
 */
function repositoryObstacles(facts: RetireFacts): readonly RetireObstacle[] {
  if (!facts.isRepositoryLocal) return [];
  const condition = isManager(facts) ? "" : `if ${nodeName(facts.node)} was once a manager, `;
  return [
    {
      Subject: "backups",
      Cause: `${condition}the off-site repository may be a directory on ${nodeName(facts.node)}, and have the only copy of some backups`,
      Remedy: 'copy it to other storage, and name that with "swarm backup offsite set"',
      waiver: "--leave-backups",
      keys: ["repository"],
    },
  ];
}

function imageObstacles({ node, nodes, images }: RetireFacts): readonly RetireObstacle[] {
  const isOther = (id: string): boolean =>
    id !== node.ID && nodes.some(({ ID, Status }) => ID === id && Status.State === "ready");
  return images
    .filter(({ NodeIDs }) => NodeIDs.includes(node.ID) && !NodeIDs.some(isOther))
    .map(({ Image, Error: error }) => ({
      Subject: "images",
      Cause: `no registry and no other ready node has ${nameIn(Image) || Image}${error ? `: ${error}` : ""}`,
      Remedy: `swarm image push ${shellWord(Image)}`,
      waiver: "--leave-images",
      keys: [`image ${Image}`],
    }));
}

/** Everything in the swarm that stands in the way. */
export function retireObstacles(facts: RetireFacts): readonly RetireObstacle[] {
  const { data } = facts;
  return [
    ...managerObstacles(facts),
    ...("Moves" in data
      ? [
          ...data.Left.map((one) => leftObstacle(one, wordFor(facts))),
          ...data.setAside.map((name) => setAsideObstacle(name, wordFor(facts))),
          ...directoryObstacles(data),
          ...replicaObstacles(facts, data),
        ]
      : downObstacles(facts, data)),
    ...backupObstacles(facts),
    ...repositoryObstacles(facts),
    ...imageObstacles(facts),
  ];
}

/**
 * An obstacle if DNS sends the visitors of a site (a domain that the swarm's proxy serves) to the node.
 * @param addresses the IP addresses that each site's name resolves to
 */
export function dnsObstacles(
  { node }: Pick<RetireFacts, "node">,
  addresses: ReadonlyMap<string, readonly string[]>,
): readonly RetireObstacle[] {
  const address = nodeAddress(node);
  const names = [...addresses].flatMap(([name, all]) => (all.includes(address) ? name : []));
  if (names.length === 0) return [];
  const Cause = `visitors of ${namesText(names)} are sent to ${address}, which will stop serving them`;
  const Remedy = "point those names at other nodes, and wait until the old records have expired";
  return [{ Subject: "DNS", Cause, Remedy, waiver: "--force", keys: ["dns"] }];
}

/** The steps that are still to be done, in words. */
export function retireSteps(facts: RetireFacts): readonly string[] {
  const name = nodeName(facts.node);
  const moves = movesOf(facts).map(({ Replicas, Volumes }) => {
    const volumes = Volumes.length > 0 ? ` with ${namesText(Volumes)}` : "";
    return `move ${namesText(Replicas.map(replicaText))}${volumes}, with a stop for the last part of the copy`;
  });
  return [
    ...moves,
    ...("Moves" in facts.data ? [`drain ${name}, and wait until its tasks run elsewhere`] : []),
    ...(isManager(facts) ? [`demote ${name}`] : []),
    `check again, and remove ${name} from the swarm`,
  ];
}
