import type { Api } from "../../../client/api.ts";
import { networkNames } from "../../../client/calls/networks.ts";
import { listServices, readService } from "../../../client/calls/services.ts";
import type { Service } from "../../../contract/api/service-types.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { groupFilters, addListFlags, type ListFlags } from "../../flags/list.ts";
import { renderListing } from "../../render/listing.ts";
import { SERVICE_LISTING, serviceRows } from "../../render/service-rows.ts";
import { serviceText } from "../../render/service-text.ts";
import { addInspect } from "../../verbs/inspect.ts";
import { addTaskListFlags, listTasks, type TaskListFlags } from "../../verbs/list-tasks.ts";
import { addRm } from "../../verbs/rm.ts";
import { backupAdvice } from "../backup/index.ts";
import { addServiceAutoscale } from "./autoscale.ts";
import { addExec } from "./exec.ts";
import { addServiceHistory } from "./history.ts";
import { addLogs } from "./logs.ts";
import { addPortForward } from "./port-forward.ts";
import { addServiceRebalance } from "./rebalance.ts";
import { addServiceRollback } from "./rollback.ts";
import { addServiceScale } from "./scale.ts";

export function addServiceCommands(service: SwarmCommand, context: Context): void {
  addServiceAutoscale(service, context);
  service.explainUnknown = backupAdvice;
  service.later("create", "Create a new service", async (command) => {
    (await import("./create.ts")).addServiceCreate(command, context);
  });
  addExec(service, context, "SERVICE|TASK");
  addServiceHistory(service, context);
  addServiceInspect(service, context);
  addLogs(service, context, "SERVICE|TASK");
  addServiceLs(service, context);
  service.later("move", "Move a replica to another node, with its volumes", async (command) => {
    (await import("./move.ts")).addServiceMove(command, context);
  });
  addPortForward(service, context);
  addServicePs(service, context);
  addRm(service, context, {
    noun: "SERVICE",
    route: "DELETE /services/:id",
    description: "Remove one or more services",
  });
  addServiceRebalance(service, context);
  service.later("restart", "Replace the tasks of one or more services", async (command) => {
    (await import("./restart.ts")).addServiceRestart(command, context);
  });
  addServiceRollback(service, context);
  addServiceScale(service, context);
  service.later("update", "Update a service", async (command) => {
    (await import("./update.ts")).addServiceUpdate(command, context);
  });
  service.later("wait", "Wait until services have converged", async (command) => {
    (await import("./wait.ts")).addServiceWait(command, context);
  });
}

function addServiceInspect(parent: SwarmCommand, context: Context): void {
  const pretty = async (service: Service, api: Api): Promise<string> =>
    serviceText(service, await networkNames(api, [service.Spec]));
  addInspect(parent, context, "service", (api, name) => readService(api, name, true), pretty);
}

function addServiceLs(parent: SwarmCommand, context: Context): void {
  const command = parent.command("ls").alias("list").description("List services");
  addListFlags(command).action(async (flags: ListFlags) => {
    const api = await apiOf(command, context);
    const services = await listServices(api, groupFilters(flags.filter), !flags.quiet);
    context.out.write(renderListing(SERVICE_LISTING, serviceRows(services), flags));
  });
}

function addServicePs(parent: SwarmCommand, context: Context): void {
  const command = parent.command("ps").description("List the tasks of one or more services");
  addTaskListFlags(command).actionOnNames("SERVICE", async (names, flags: TaskListFlags) => {
    await listTasks(names, flags, await apiOf(command, context), context);
  });
}
