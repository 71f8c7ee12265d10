/** Turns the requests of users into operations, and operations into their work. */
import { failedPrecondition, invalid, isSwarmError, SwarmError } from "../../lib/errors.ts";
import { nameOf } from "../../model/owner.ts";
import { isSameReplica, replicaKey } from "../../model/data/volume-copies.ts";
import { make } from "../../proto/codec.ts";
import type { RecoverWork, SwarmWork } from "../../proto/generated.ts";
import type { Client } from "../node-work/client.ts";
import type { DataModules } from "../volumes/modules.ts";
import { copyOffsite } from "./offsite/copy-run.ts";
import { OFFSITE_RUN } from "./offsite/schedule.ts";
import { mustOwnServices } from "../volumes/team-scope.ts";
import { backUpService, type LeaderParts } from "./back-up-service.ts";
import { backUpStack, STACK_BACKUP, stackSetsOf } from "./back-up-stack.ts";
import { backUpVolume } from "./back-up.ts";
import { drillOf, untilNoDrillRuns } from "./drill-schedule.ts";
import { drillService } from "./drill.ts";
import { MOVE_INTERRUPTED, type Handler, type Operations } from "./operations.ts";
import {
  lostNodeId,
  mustBeLost,
  mustLackAll,
  mustNotHaveRejoined,
  replicasLackingOn,
} from "./recover-plan.ts";
import { recoverNode } from "./recover.ts";
import { continueRestore, performRestore } from "./restore-operation.ts";
import { restoreVolume } from "./restore.ts";
import { coveringServicesOf } from "./covering-services.ts";
import { backupOf } from "./schedule.ts";

/** Dispatches a stored operation to its work. A move, a download or an upload fails here, since it needs its client's connection. */
export function handlerOf(leader: LeaderParts): Handler {
  return (operation, modules, attempt, operations) => {
    const { backup, restore, recovery } = operation;
    if (backup) return backUpService(operation, { ...modules, ...leader }, attempt);
    if (restore) return continueRestore(operation, restore, modules, attempt);
    if (recovery) return recoverNode(operation, recovery, modules, attempt);
    if (operation.kind === OFFSITE_RUN.kind) return copyOffsite({ ...modules, ...leader }, attempt);
    if (operation.kind === STACK_BACKUP)
      return backUpStack(operation, operations, { ...modules, ...leader }, attempt);
    if (operation.kind === "drill") return drillService(operation, modules, attempt);
    if (operation.kind === "move") throw new SwarmError("cancelled", MOVE_INTERRUPTED);
    const text = "its client was connected to the previous leader: run the command again";
    throw new SwarmError("cancelled", text);
  };
}

export type OperationWork = SwarmWork & {
  readonly kind:
    | "backup"
    | "restore"
    | "recover"
    | "backUpService"
    | "restoreService"
    | "restoreData"
    | "backUpStack"
    | "drillService";
};

/**
 * Restores the latest backup set (one backup of all volumes) of each replica whose volumes are missing on a node that
 * is up. It continues after a failure.
 */
async function refill(
  { node, to, partial, passphrase }: RecoverWork,
  nodeId: string,
  operations: Operations,
  modules: DataModules,
  client: Client,
): Promise<void> {
  const { view } = modules.store;
  if (partial || (to !== "" && view.node.resolve(to).id !== nodeId))
    throw invalid(`node ${node} is up, so it gets whole sets itself: omit --to and --partial`);
  const failures: string[] = [];
  for (const replica of replicasLackingOn(view, nodeId)) {
    // Check again: an earlier restore in this loop may have covered the replica's other volumes, or a volume that it
    // shares.
    if (!replicasLackingOn(view, nodeId).some((one) => isSameReplica(one, replica))) continue;
    const which = make("RestoreOperation", {
      slot: replica.slot,
      place: replica.slot === 0 ? nodeId : "",
    });
    const restoreService = { service: replica.service, which, force: false, passphrase };
    try {
      mustLackAll(view, nodeId, replica);
      await performWork({ kind: "restoreService", restoreService }, operations, modules, client);
    } catch (error) {
      if (client.signal.aborted || !isSwarmError(error)) throw error;
      failures.push(`  ${replicaKey(replica)}: ${error.message}\n`);
    }
  }
  if (failures.length === 0) return;
  const text = `not all volumes of node ${node} are back:\n${[...new Set(failures)].join("")}"swarm doctor" says how to go on without them`;
  throw failedPrecondition(text);
}

/** Stores the operation for a request, and follows it to its end. */
export async function performWork(
  work: OperationWork,
  operations: Operations,
  modules: DataModules,
  client: Client,
): Promise<void> {
  const { view } = modules.store;
  const teamId = modules.team?.id ?? "";
  switch (work.kind) {
    case "backup":
    case "restore": {
      const request = work.kind === "backup" ? work.backup : work.restore;
      const stream = work.kind === "backup" ? backUpVolume : restoreVolume;
      // A plain download is not stored as an operation, so that it works while the store refuses writes. Nothing needs
      // cleaning up, because the node ends a pause by itself.
      if (work.kind === "backup" && !request.stop && request.command === "")
        return stream(request, { ...modules, isForced: request.force }, client);
      const fields = { subject: request.volume?.name ?? "", teamId, isForced: request.force };
      return operations.perform(
        { ...fields, kind: work.kind === "backup" ? "download" : "upload" },
        client,
        {
          handler: (_, own, attempt) => stream(request, own, attempt),
        },
      );
    }
    case "recover": {
      const { node, to, partial, passphrase } = work.recover;
      const nodeId = lostNodeId(view, node);
      if (replicasLackingOn(view, nodeId).length > 0)
        return refill(work.recover, nodeId, operations, modules, client);
      mustBeLost(view, nodeId);
      mustNotHaveRejoined(view, nodeId);
      return operations.perform(
        { kind: "recovery", recovery: { nodeId, to, partial }, subject: node },
        client,
        { passphrase },
      );
    }
    case "backUpService": {
      const service = view.service.resolve(work.backUpService.service);
      mustOwnServices(modules, [service]);
      // The backup runs with the schedule's rights. That grants nothing new, since the caller could set the schedule.
      for (const covering of coveringServicesOf(service, modules))
        await operations.perform(
          {
            ...backupOf(covering, modules.team ? "team" : "user"),
            isForced: work.backUpService.force,
          },
          client,
        );
      return;
    }
    case "backUpStack": {
      const { stack: subject, force: isForced } = work.backUpStack;
      stackSetsOf(subject, modules);
      return operations.perform({ kind: STACK_BACKUP, subject, teamId, isForced }, client);
    }
    case "drillService": {
      const service = view.service.resolve(work.drillService.service);
      mustOwnServices(modules, [service]);
      if (!service.spec?.volumeBackup?.check)
        throw failedPrecondition(
          `service ${nameOf(service)} has no check for its backups. Set the label skep.backup.check`,
        );
      await untilNoDrillRuns(service, modules, client);
      return operations.perform(drillOf(service), client);
    }
    case "restoreData":
      return performRestore(work.restoreData, operations, modules, client);
    default:
      return performRestore(
        make("RestoreDataWork", work.restoreService),
        operations,
        modules,
        client,
      );
  }
}
