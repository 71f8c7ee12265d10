/** The commands that show a part of a deployed stack. */
import { listServices } from "../../../client/calls/services.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { stackOrProject } from "../../short-names.ts";
import { readStackServices, stackFilters } from "../../../client/stack/stack-objects.ts";
import { textOf } from "../../../lib/text-file.ts";
import { addListFlags, groupFilters, type ListFlags } from "../../flags/list.ts";
import { renderListing } from "../../render/listing.ts";
import { SERVICE_LISTING, serviceRows } from "../../render/service-rows.ts";
import {
  addTaskListFlags,
  findTasks,
  printTasks,
  type TaskListFlags,
} from "../../verbs/list-tasks.ts";
import { addLogFlags, runLogs, serviceSource, type LogFlags } from "../service/logs.ts";
import { readKeptFiles } from "../../../client/stack/deploy.ts";

export function addStackPs(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("ps")
    .description("List the tasks in the stack")
    .argument("[STACK]", "by default the project in this folder");
  addTaskListFlags(command).action(async (named: string | undefined, flags: TaskListFlags) => {
    const name = await stackOrProject(named, context);
    const api = await apiOf(command, context);
    const services = await readStackServices(api, name);
    const tasks = await findTasks(api, flags, { service: services.map(({ ID }) => ID) });
    await printTasks(api, tasks, flags, context);
  });
}

export function addStackServices(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("services")
    .description("List the services in the stack")
    .argument("[STACK]", "by default the project in this folder");
  addListFlags(command).action(async (named: string | undefined, flags: ListFlags) => {
    const name = await stackOrProject(named, context);
    const api = await apiOf(command, context);
    await readStackServices(api, name);
    const given = groupFilters(flags.filter);
    const filters = {
      ...given,
      label: [...(given["label"] ?? []), ...(stackFilters(name)["label"] ?? [])],
    };
    const services = await listServices(api, filters, !flags.quiet);
    context.out.write(renderListing(SERVICE_LISTING, serviceRows(services), flags));
  });
}

/** `swarm stack logs`: the merged logs of all its services, each line prefixed with its source. */
export function addStackLogs(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("logs")
    .description("Fetch the logs of all services in the stack")
    .argument("[STACK]", "by default the project in this folder");
  addLogFlags(command).action(async (named: string | undefined, flags: LogFlags) => {
    const name = await stackOrProject(named, context);
    const api = await apiOf(command, context);
    const services = await readStackServices(api, name);
    const sources = services.map(serviceSource);
    await Promise.all(sources.map((source) => runLogs(source, flags, api, context)));
  });
}

/** `swarm stack cat`: several files become several YAML documents, which `deploy` merges in the same way. */
export function addStackCat(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("cat")
    .description("Print the Compose files that a stack was deployed from")
    .argument("[STACK]", "by default the project in this folder");
  command.action(async (named: string | undefined) => {
    const name = await stackOrProject(named, context);
    const files = await readKeptFiles(await apiOf(command, context), name);
    const texts = files.map(({ Path, Data }) => textOf(Buffer.from(Data, "base64"), Path));
    context.out.write(
      texts.map((text) => (text.endsWith("\n") ? text : `${text}\n`)).join("---\n"),
    );
  });
}
