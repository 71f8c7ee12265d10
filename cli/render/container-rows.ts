/** The rows of `swarm compose ps`, with the fields of `docker compose ps`. */
import { inStateSince, reasonOf } from "../../contract/views/swarm.ts";
import { WAITS_FOR_LABEL } from "../../contract/api/labels.ts";
import { ago, humanDuration } from "../../lib/ago.ts";
import type { ProjectContainer } from "../compose/containers.ts";
import { ellipsis, familiarImage } from "./image.ts";
import type { Listing, Row } from "./listing.ts";

export const CONTAINER_LISTING: Listing = {
  table:
    "{{.Name}}\t{{.Image}}\t{{.Command}}\t{{.Service}}\t{{.RunningFor}}\t{{.Status}}\t{{.Ports}}\t{{.Node}}",
  headers: {
    ID: "CONTAINER ID",
    Name: "NAME",
    Names: "NAMES",
    Image: "IMAGE",
    Command: "COMMAND",
    Project: "PROJECT",
    Service: "SERVICE",
    CreatedAt: "CREATED AT",
    RunningFor: "CREATED",
    State: "STATE",
    Status: "STATUS",
    Health: "HEALTH",
    ExitCode: "EXIT CODE",
    Ports: "PORTS",
    Publishers: "PUBLISHERS",
    Labels: "LABELS",
    Mounts: "MOUNTS",
    Networks: "NETWORKS",
    Node: "NODE",
    Task: "TASK",
  },
  quiet: "{{.ID}}",
};

const COMMAND_COLUMNS = 20;
const SHORT_ID_CHARS = 12;

interface Publisher {
  readonly URL: string;
  readonly TargetPort: number;
  readonly PublishedPort: number;
  readonly Protocol: string;
}

export function publishersOf({ ports }: ProjectContainer): readonly Publisher[] {
  return ports.flatMap(
    ({ HostAddresses = ["0.0.0.0"], TargetPort = 0, PublishedPort = 0, Protocol = "tcp" }) =>
      HostAddresses.map((URL) => ({ URL, TargetPort, PublishedPort, Protocol })),
  );
}

export function addressText({ URL, PublishedPort }: Publisher): string {
  return `${URL.includes(":") ? `[${URL}]` : URL}:${PublishedPort}`;
}

/** Why the swarm does not run a container that it should; empty if it gives no reason. */
export function obstacleOf({ task }: ProjectContainer): string {
  return task ? reasonOf(task) || task.Waiting || task.Labels?.[WAITS_FOR_LABEL] || "" : "";
}

function statusText(container: ProjectContainer, now: number): string {
  const { task, state, health, exitCode } = container;
  const time = task ? humanDuration(now - inStateSince(task)) : "";
  switch (state) {
    case "created":
      return "Created";
    case "running":
      return `Up ${time}${health && ` (${health === "starting" ? "health: starting" : health})`}`;
    case "paused":
      return `Up ${time} (Paused)`;
    case "restarting":
      return `Restarting (${exitCode}) ${time} ago`;
    case "exited":
      return `Exited (${exitCode}) ${time} ago`;
    case "unknown":
      return `Unknown (${obstacleOf(container)})`;
  }
}

export function containerRow(
  container: ProjectContainer,
  {
    project,
    now,
    noTrunc,
  }: { readonly project: string; readonly now: number; readonly noTrunc: boolean },
): Row {
  const { id, name, service, task, spec } = container;
  const { Image = "", Command = [], Args = [], Labels, Mounts = [] } = spec;
  const command = [...Command, ...Args].join(" ");
  const created = task?.CreatedAt ?? service.deployed?.CreatedAt ?? "";
  const publishers = publishersOf(container);
  return {
    ID: noTrunc ? id : id.slice(0, SHORT_ID_CHARS),
    Name: name,
    Names: name,
    Image: noTrunc ? Image : familiarImage(Image),
    Command: JSON.stringify(noTrunc ? command : ellipsis(command, COMMAND_COLUMNS)),
    Project: project,
    Service: service.key,
    CreatedAt: created.replace(/T([\d:]+).*/, " $1 +0000 UTC"),
    RunningFor: ago(created, now),
    State: container.state,
    Status: statusText(container, now),
    Health: container.health,
    ExitCode: container.exitCode,
    Ports: publishers
      .map((one) => `${addressText(one)}->${one.TargetPort}/${one.Protocol}`)
      .join(", "),
    Publishers: publishers,
    Labels: Object.entries(Labels ?? {})
      .map((pair) => pair.join("="))
      .join(","),
    Mounts: Mounts.flatMap(({ Source }) => Source ?? []).join(","),
    Networks: (task?.NetworksAttachments ?? [])
      .flatMap(({ Network }) => (Network?.Spec?.Ingress ? [] : (Network?.Spec?.Name ?? [])))
      .join(","),
    Node: container.node,
    Task: task?.ID ?? "",
  };
}
