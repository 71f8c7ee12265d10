/** The small commands that print one kind of fact about a project's containers. */
import { send } from "../../../client/api.ts";
import { listImages, listVolumes } from "../../../client/calls/inventory.ts";
import { isNamedBy, usesOf } from "../../../contract/views/storage.ts";
import { CLIENT_HEADER } from "../../../contract/api/extensions.ts";
import { MAIN_CONTAINER } from "../../../contract/api/extra-containers.ts";
import { STACK_LABEL } from "../../../contract/api/labels.ts";
import { sleep } from "../../../lib/clock.ts";
import { failedPrecondition, SwarmError } from "../../../lib/errors.ts";
import type { SwarmCommand } from "../../command.ts";
import {
  readContainers,
  rereadContainers,
  type ProjectContainer,
} from "../../compose/containers.ts";
import { openProject, servicesNamed } from "../../compose/project.ts";
import type { Context } from "../../context.ts";
import { QuietExit } from "../../exit.ts";
import { boolFlag, choiceFlag, textFlag, uintFlag } from "../../flags/option.ts";
import { addressText, publishersOf } from "../../render/container-rows.ts";
import { familiarImage } from "../../render/image.ts";
import { renderListing, type Listing, type ListOptions } from "../../render/listing.ts";
import { renderTable } from "../../render/table.ts";
import { takeDown } from "./down.ts";

const POLL_MS = 500;

export function addComposePort(command: SwarmCommand, context: Context): void {
  command
    .argument("SERVICE")
    .argument("PRIVATE_PORT")
    .addOptions(
      uintFlag("index", "Ask the replica with this number"),
      choiceFlag("protocol", "'tcp' (the default) or 'udp'", ["tcp", "udp"]),
    );
  command.action(
    async (
      key: string,
      port: string,
      { index, protocol = "tcp" }: { readonly index?: number; readonly protocol?: string },
    ) => {
      const project = await openProject(command, context, [key]);
      const all = await readContainers(project, servicesNamed(project, [key]));
      const container = all.find(
        (one) => one.state === "running" && (!index || one.index === index),
      );
      if (!container)
        throw failedPrecondition(
          `service "${key}" is not running${index ? ` container #${index}` : ""}. See: swarm compose ps -a`,
        );
      const published = publishersOf(container);
      const found = published.find(
        ({ TargetPort, Protocol }) => String(TargetPort) === port && Protocol === protocol,
      );
      if (found) return context.out.write(`${addressText(found)}\n`);
      const known = published
        .map(({ TargetPort, Protocol }) => `${TargetPort}/${Protocol}`)
        .join(", ");
      throw new SwarmError(
        "not-found",
        `no port ${port}/${protocol} for container ${container.name}: it publishes ${known || "none"}`,
      );
    },
  );
}

export function addComposeTop(command: SwarmCommand, context: Context): void {
  command.argument("[SERVICE...]").action(async (keys: readonly string[]) => {
    const project = await openProject(command, context, keys);
    const containers = await readContainers(project, servicesNamed(project, keys));
    let titles = "";
    const rows: (readonly string[])[] = [];
    for (const { task, state, service, index } of containers) {
      if (!task || state !== "running") continue;
      const { Titles, Processes } = await send(project.api, "GET /skep/v1/tasks/:id/top", {
        id: task.ID,
        query: { container: service.container === MAIN_CONTAINER ? undefined : service.container },
        headers: { [CLIENT_HEADER]: context.client },
      });
      // Each runtime has its own columns.
      if (titles !== Titles.join()) rows.push(["SERVICE", "#", ...Titles]);
      titles = Titles.join();
      rows.push(...Processes.map((cells) => [service.key, String(index), ...cells]));
    }
    context.out.write(renderTable(rows));
  });
}

function warnOfSkipped(nodes: readonly { readonly NodeID: string }[], { err }: Context): void {
  if (nodes.length === 0) return;
  err.write(
    `WARNING: ${nodes.length} of the nodes did not answer, so this may be incomplete. See: swarm node ls\n`,
  );
}

export function addComposeImages(command: SwarmCommand, context: Context): void {
  command
    .argument("[SERVICE...]")
    .addOptions(
      choiceFlag("format", "Print a 'table' (the default) or 'json'", ["table", "json"]),
      boolFlag("q,quiet", "Only display IDs"),
    );
  command.action(async (keys: readonly string[], { format, quiet }: ListOptions) => {
    const project = await openProject(command, context, keys);
    const containers = await readContainers(project, servicesNamed(project, keys));
    const references = [...new Set(containers.flatMap(({ spec }) => spec.Image ?? []))];
    const lists = await Promise.all(references.map((one) => listImages(project.api, one)));
    warnOfSkipped(lists[0]?.SkippedNodes ?? [], context);
    const rows = containers.map(({ name, task, spec: { Image = "" } }) => {
      const copies = lists[references.indexOf(Image)]?.Images ?? [];
      const copy = copies.find(({ NodeID }) => NodeID === task?.NodeID) ?? copies[0];
      const [, Repository = "", Tag = "latest"] =
        /^(.*?)(?::([^:/]+))?$/.exec(familiarImage(Image)) ?? [];
      return { ID: copy?.ID ?? "", ContainerName: name, Repository, Tag, Size: copy?.Size ?? 0 };
    });
    const hex = (id: string): string => id.replace("sha256:", "");
    const cells = rows.map((row) => [
      row.ContainerName,
      row.Repository,
      row.Tag,
      hex(row.ID).slice(0, 12),
      row.ID && `${Math.round(row.Size / 1e6)}MB`,
    ]);
    if (quiet)
      for (const id of new Set(rows.flatMap(({ ID }) => hex(ID) || [])))
        context.out.write(`${id}\n`);
    else if (format === "json") context.out.write(`${JSON.stringify(rows)}\n`);
    else
      context.out.write(
        renderTable([["CONTAINER", "REPOSITORY", "TAG", "IMAGE ID", "SIZE"], ...cells]),
      );
  });
}

const VOLUME_LISTING: Listing = {
  table: "{{.Driver}}\t{{.Name}}",
  headers: { Driver: "DRIVER", Name: "VOLUME NAME" },
  quiet: "{{.Name}}",
};

export function addComposeVolumes(command: SwarmCommand, context: Context): void {
  command
    .argument("[SERVICE...]")
    .addOptions(
      textFlag("format", "Format output: table, table TEMPLATE, json or TEMPLATE"),
      boolFlag("q,quiet", "Only display volume names"),
    );
  command.action(async (keys: readonly string[], flags: ListOptions) => {
    const project = await openProject(command, context, keys);
    const uses = servicesNamed(project, keys).flatMap(({ deployed }) =>
      deployed ? usesOf(deployed.Spec) : [],
    );
    const { Volumes, SkippedNodes } = await listVolumes(project.api, {
      size: false,
      recorded: true,
    });
    warnOfSkipped(SkippedNodes ?? [], context);
    const own = Volumes.filter(
      ({ Name, Labels }) =>
        (keys.length === 0 && Labels[STACK_LABEL] === project.name) ||
        uses.some(
          ({ source }) =>
            source === Name || (source.startsWith(`${project.name}_`) && isNamedBy(source, Name)),
        ),
    );
    const drivers = new Map(own.map(({ Name, IsLocal }) => [Name, IsLocal ? "local" : "other"]));
    const rows = [...drivers.keys()]
      .toSorted()
      .map((Name) => ({ Name, Driver: drivers.get(Name) }));
    context.out.write(renderListing(VOLUME_LISTING, rows, flags));
  });
}

export function addComposeWait(command: SwarmCommand, context: Context): void {
  command.addOptions(boolFlag("down-project", "Then run swarm down, which keeps the volumes"));
  command.actionOnNames("SERVICE", async (keys) => {
    const project = await openProject(command, context, keys);
    const services = servicesNamed(project, keys);
    // As in Compose, the first exit counts, also if the container is then restarted.
    const crashed = new Map<string, ProjectContainer>();
    for (let idle = 0; ; await sleep(context.clock, POLL_MS, context.signal)) {
      const present = await rereadContainers(project, services);
      for (const one of present)
        if (one.state === "restarting" && !crashed.has(one.name))
          crashed.set(one.name, { ...one, state: "exited", isActive: false });
      const containers = present.map((one) => crashed.get(one.name) ?? one);
      const unborn = services.find(
        (one) => !containers.some(({ service, task }) => service.key === one.key && task),
      );
      idle = containers.some(({ isActive }) => isActive) ? 0 : idle + 1;
      // Between the end of a task and its successor, nothing runs for a moment.
      if (idle < 2) continue;
      if (unborn)
        throw failedPrecondition(
          `no containers for service ${unborn.key}. Next: swarm up ${unborn.key}`,
        );
      const unfinished = containers.find(({ state }) => state !== "exited");
      if (unfinished)
        throw failedPrecondition(
          `${unfinished.name} has no exit status: its state is ${unfinished.state}`,
        );
      for (const { id, exitCode } of containers)
        context.out.write(`container "${id}" exited with status code ${exitCode}\n`);
      const status = containers.findLast(({ exitCode }) => exitCode !== 0)?.exitCode;
      if (command.opts<{ downProject?: boolean }>().downProject)
        await takeDown(command, [], {}, { ...context, out: context.err });
      if (status) throw new QuietExit(status);
      return;
    }
  });
}
