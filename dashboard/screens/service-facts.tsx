import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { formatPorts } from "../../client/views/ports.ts";
import type { Mount, Resources, Service } from "../../lib/docker-api/service-types.ts";
import type { Task } from "../../lib/docker-api/types.ts";
import { pairOf } from "../core/pairs.ts";
import { whatRuns } from "../core/service-rows.ts";
import { cpusText, sizeText } from "../core/text.ts";
import { Card, Facts } from "../ui/layout.tsx";
import { useAnswer } from "../use-answer.ts";

const OF_SWARM = { filters: JSON.stringify({ scope: ["swarm"] }) };

function roomText({ NanoCPUs, MemoryBytes, Pids }: Resources["Limits"] = {}): string {
  const parts = [
    NanoCPUs && `${cpusText(NanoCPUs / 1e9)} CPUs`,
    MemoryBytes && sizeText(MemoryBytes),
    Pids && `${Pids} processes`,
  ];
  return parts.filter(Boolean).join(", ");
}

function mountText({ Type = "volume", Source, Target, ReadOnly }: Mount): string {
  return `${Type} ${Source ? `${Source} ` : ""}at ${Target}${ReadOnly ? ", read-only" : ""}`;
}

/** A service's settings. The values of its variables are hidden at first, because some may be passwords. */
export function ServiceFacts({
  service,
  tasks,
}: {
  service: Service;
  tasks: readonly Task[];
}): JSX.Element {
  const { TaskTemplate: task, Labels } = service.Spec;
  const {
    Env = [],
    Mounts = [],
    Secrets = [],
    Configs = [],
    Command = [],
    Args = [],
    User,
  } = task.ContainerSpec ?? {};
  const [isShown, setShown] = useState(false);
  const { value: networks } = useAnswer(
    "GET /networks",
    { query: OF_SWARM },
    service.Version.Index,
  );
  // The list lacks the swarm's own names for the engine's networks, such as `host`.
  const names = new Map([
    ...tasks
      .flatMap(({ NetworksAttachments }) => NetworksAttachments ?? [])
      .map(({ Network: one }) => [one?.ID, one?.Spec?.Name] as const),
    ...(networks ?? []).map(({ Id, Name }) => [Id, Name] as const),
  ]);
  const isProcess = Labels?.["skep.runtime"] === "process";
  const code = (text: string): JSX.Element | "" => text && <code title={text}>{text}</code>;
  const variable = (entry: string): string => (isShown ? entry : `${pairOf(entry)[0]}=•••`);
  const tools = Env.length > 0 && (
    <button type="button" onClick={() => setShown(!isShown)}>
      {isShown ? "Hide" : "Show"} values
    </button>
  );
  return (
    <Card title="Settings" tools={tools}>
      <Facts
        of={{
          Image: [!isProcess && code(whatRuns(service))],
          Command: [code([...Command, ...Args].join(" "))],
          User: [User],
          Ports: formatPorts(service.Endpoint?.Ports ?? service.Spec.EndpointSpec?.Ports)
            .split(", ")
            .map(code),
          Environment: Env.map(variable).map(code),
          Limits: [roomText(task.Resources?.Limits) || "none"],
          Reserves: [roomText(task.Resources?.Reservations)],
          Mounts: Mounts.map(mountText),
          Networks: (task.Networks ?? []).map(({ Target }) => names.get(Target) ?? Target),
          Secrets: Secrets.map(({ SecretName }) => SecretName),
          Configs: Configs.map(({ ConfigName }) => ConfigName),
          Placement: (task.Placement?.Constraints ?? []).map(code),
        }}
      />
    </Card>
  );
}
