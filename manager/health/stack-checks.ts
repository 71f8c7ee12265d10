import { serviceName } from "../../contract/views/swarm.ts";
import type { KnownFinding } from "../../contract/api/skep-types.ts";
import type { StackNotice } from "../../contract/api/stack-record-types.ts";
import { serverFilesOf } from "../../contract/database-files.ts";
import { commonFilesOf, keepsRunning } from "../../contract/database.ts";
import { isShare, secondServers, type SecondServer } from "../../contract/second-server.ts";
import type { Service } from "../../contract/api/service-types.ts";
import { isInComposeMode } from "../../contract/views/mode.ts";
import { stackOf } from "../../contract/views/stacks.ts";
import { namesText } from "../../lib/counted.ts";
import { groupBy } from "../../lib/group-by.ts";
import { shellWord } from "../../lib/words.ts";
import { aboutNode, aboutService, CLUSTER, type Check } from "./check.ts";
import { isStopped } from "../../contract/views/stopped.ts";

type Words = Pick<KnownFinding, "Code" | "Cause" | "Evidence" | "Next">;

function wordsFor(stack: string, { Kind, Subject = "", Service }: StackNotice): Words {
  const service = shellWord(Service);
  switch (Kind) {
    case "data": {
      const isPath = Subject.startsWith("/");
      return {
        Code: "stack-left-data",
        Cause: `stack ${stack} has left the data of ${Service} behind`,
        Evidence: `no service of the stack mounts ${isPath ? "" : "the volume "}${Subject} any more. To use it again, undo that edit and deploy${isPath ? "" : '. If it is not needed, "swarm volume rm" deletes it'}`,
        Next: isPath ? `swarm stack inspect ${shellWord(stack)}` : "swarm volume ls",
      };
    }
    case "backups":
      return {
        Code: "stack-ended-backups",
        Cause: `a deployment of stack ${stack} has ended the backups of ${Service}`,
        Evidence: `their schedule was ${Subject}. To go on, set skep.backup.schedule in the service's deploy.labels, and deploy`,
        Next: "swarm backup ls",
      };
    case "site":
      return {
        Code: "stack-ended-site",
        Cause: `a deployment of stack ${stack} has ended the site ${Subject}`,
        Evidence: `${Service} had it. To serve it again, set skep.https in a service's deploy.labels, and deploy`,
        Next: "swarm proxy ls",
      };
    case "service":
      return {
        Code: "service-not-in-files",
        Cause: `service ${Service} is not in the files of stack ${stack}`,
        Evidence: "it keeps running as it was last deployed. A deployment with --prune removes it",
        Next: `swarm service ps ${service}`,
      };
  }
}

/**
 * Reports the data that stack deployments have left behind, and the backups and sites that they have ended. It is a
 * warning unless a user has confirmed it.
 */
export const stackNotices: Check = ({ stacks = [], services = [] }) => {
  const findings = stacks.flatMap(({ Name, Notices = [] }) =>
    Notices.flatMap((notice): readonly KnownFinding[] => {
      const { Kind, IsConfirmed, Service } = notice;
      if (IsConfirmed && (Kind === "backups" || Kind === "site")) return [];
      const words = wordsFor(Name, notice);
      const service = services.find(({ Spec }) => Spec.Name === Service);
      // A service that is missing from the files is never a warning: stacks that are deployed from several files in
      // turn always have some.
      const isWarning = !IsConfirmed && Kind !== "service";
      const Evidence = isWarning
        ? `${words.Evidence}. If that is intended, deploy once with --yes`
        : words.Evidence;
      const Subject = service ? aboutService(service) : CLUSTER;
      return [{ ...words, Evidence, Level: isWarning ? "warning" : "note", Subject }];
    }),
  );
  return { passed: "", findings };
};

const nounOf = (action: string): string => (action === "remove" ? "removal" : action);

/**
 * One finding for the services of one stack in one stop, start, restart or removal. If some are stuck, one finding for
 * each of those instead.
 */
function unfinishedParts(parts: readonly Service[]): readonly KnownFinding[] {
  const stuck = parts.flatMap((service): KnownFinding | [] => {
    const { Action = "", Error } = service.Intent ?? {};
    const name = serviceName(service);
    if (!Error) return [];
    return {
      Code: "request-unfinished",
      Level: "broken",
      Subject: aboutService(service),
      Cause: `the ${nounOf(Action)} of service ${name} is not finished`,
      Evidence: `${Error.replace(/\. Next: .*/, "")}. It goes on when that ends, unless a later request or deployment replaces it`,
      Next: `swarm service ps ${shellWord(name)}`,
    };
  });
  const open = parts.filter(({ Intent }) => Intent?.Phase !== "done" || Intent.Action === "remove");
  const first = open.find(({ Intent }) => Intent?.Phase === "begun") ?? open[0];
  if (stuck.length > 0 || !first?.Intent) return stuck;
  return [
    {
      Code: "request-unfinished",
      Level: "warning",
      Subject: aboutService(first),
      Cause: `the ${nounOf(first.Intent.Action)} of ${namesText(parts.map(serviceName).toSorted())} is under way`,
      Evidence: `it has reached ${serviceName(first)}, and the managers finish it by themselves`,
      Next: `swarm service ps ${shellWord(serviceName(first))}`,
    },
  ];
}

/** A stop, start, restart or removal that is under way, or cannot go on. The command that asked for it may have ended long ago. */
export const unfinishedRequests: Check = ({ services = [] }) => {
  const requests = groupBy(
    services.filter(({ Intent }) => Intent && Intent.Action !== "wait"),
    (service) => `${service.Intent?.ID} ${stackOf(service) || service.ID}`,
  );
  return { passed: "", findings: [...requests.values()].flatMap(unfinishedParts) };
};

const isCompose = ({ Spec }: Service): boolean => isInComposeMode(Spec);

/**
 * The running services by name, those in Compose mode (deployed with `swarm up`) first, and the pairs of them that run
 * a database server on the same volume or directory.
 */
function serverPairs(services: readonly Service[]): {
  readonly named: ReadonlyMap<string, Service>;
  readonly pairs: readonly SecondServer[];
} {
  const servers = services
    .filter(({ Spec }) => keepsRunning(Spec) && !isStopped(Spec))
    .toSorted((a, b) => Number(isCompose(b)) - Number(isCompose(a)));
  const pairs = secondServers(servers.map(({ Spec }) => ({ spec: Spec, before: undefined })));
  return {
    named: new Map(servers.map((one) => [serviceName(one), one])),
    pairs: pairs.filter(({ service, other }) => service !== other),
  };
}

/**
 * The IDs of the services that have a database server on the same volume or directory as another.
 * `Facts.databasePlacements` says where they run.
 */
export function pairedDatabases(services: readonly Service[]): readonly string[] {
  const { named, pairs } = serverPairs(services);
  const names = new Set(pairs.flatMap(({ service, other }) => [service, other]));
  return [...names].map((name) => named.get(name)!.ID);
}

/** Finds two servers of a database on one directory, even if a user has agreed to that. */
export const duplicateDatabaseServers: Check = (facts) => {
  const { named, pairs: all } = serverPairs(facts.services ?? []);
  const servers = [...named.values()];
  const placed = groupBy(facts.databasePlacements ?? [], ({ ServiceID }) => ServiceID);
  const nodesOf = (name: string): ReadonlySet<string | undefined> =>
    new Set(placed.get(named.get(name)!.ID)?.map(({ NodeID }) => NodeID));
  // Outside Compose mode, services with one volume name may have a copy each, on different nodes.
  const pairs = all.filter(({ service, other, source }) => {
    const first = named.get(other)!;
    const [here, there] = [nodesOf(service), nodesOf(other)];
    if (isCompose(first)) return true;
    return isShare(first.Spec, source)
      ? here.size > 0 && there.size > 0
      : !here.isDisjointFrom(there);
  });
  const findings = [...groupBy(pairs, ({ service }) => service).values()].map(
    ([{ service, other, source }]): KnownFinding => {
      const [second, first] = [named.get(service)!, named.get(other)!];
      const keys = serverFilesOf(first.Spec).map(({ key }) => key);
      const isSure = serverFilesOf(second.Spec).some(({ key }) => keys.includes(key));
      return {
        Code: "databases-share-data",
        Level: "warning",
        Subject: aboutService(second),
        Cause: `services ${other} and ${service} ${isSure ? "run" : "may run"} two database servers on ${source}`,
        Evidence:
          "neither sees the other's lock, so they overwrite each other's data. Stop one, take it out of the files, and check the data",
        Next: `swarm stop ${shellWord(service)}`,
      };
    },
  );
  const entries = servers.flatMap((service) =>
    commonFilesOf(service.Spec).map(({ source }) => ({ source, service })),
  );
  const replicas = entries.flatMap(({ service, source }): readonly KnownFinding[] => {
    const [name, nodeId] = [serviceName(service), service.ServiceStatus?.SharedNodeID];
    const isOnShare = service.ServiceStatus?.CommonShares?.includes(source);
    if (!isOnShare && !(nodeId && isCompose(service))) return [];
    const place = isOnShare
      ? ", which is shared storage"
      : ` on node ${aboutNode(facts, nodeId ?? "").Name}`;
    return [
      {
        Code: "databases-share-data",
        Level: "warning",
        Subject: aboutService(service),
        Cause: `replicas of ${name} run two database servers on ${source}${place}`,
        Evidence:
          "neither sees the other's lock, so they overwrite each other's data. Give it one replica, also in the files and without autoscaling, and check the data",
        Next: service.Spec.Mode?.Global
          ? `swarm stop ${shellWord(name)}`
          : `swarm service scale ${shellWord(`${name}=1`)}`,
      },
    ];
  });
  return { passed: "", findings: [...findings, ...replicas] };
};
