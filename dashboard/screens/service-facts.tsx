import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { formatPorts } from "../../client/views/ports.ts";
import type { Mount, Resources, Service } from "../../contract/api/service-types.ts";
import { hasHiddenValues } from "../../contract/hidden.ts";
import { pairOf } from "../core/pairs.ts";
import { whatRuns } from "../core/service-rows.ts";
import { optionTexts, siteTexts } from "../core/settings.ts";
import { cpusText, sizeText } from "../core/text.ts";
import { Card, Facts } from "../ui/layout.tsx";
import { useAnswer } from "../use-answer.ts";

/** Each network is read by its id, because lists omit predefined ones such as `host`. */
function NetworkName({ id }: { readonly id: string }): JSX.Element {
  const { value, error } = useAnswer("GET /networks/:id", { id, query: { scope: "swarm" } }, id);
  return <>{value?.Name ?? (error === "" ? "…" : id)}</>;
}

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
export function ServiceFacts({ service }: { readonly service: Service }): JSX.Element {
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
  const isProcess = Labels?.["skep.runtime"] === "process";
  const code = (text: string): JSX.Element | "" => text && <code title={text}>{text}</code>;
  const isWithheld = hasHiddenValues(Env);
  const variable = (entry: string): string =>
    isShown || isWithheld ? entry : `${pairOf(entry)[0]}=•••`;
  const tools = Env.length > 0 && !isWithheld && (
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
          Sites: siteTexts(Labels),
          Environment: Env.map(variable).map(code),
          Limits: [roomText(task.Resources?.Limits) || "none"],
          Reserves: [roomText(task.Resources?.Reservations)],
          Mounts: Mounts.map(mountText),
          Networks: (task.Networks ?? []).map(({ Target = "" }) => (
            <NetworkName key={Target} id={Target} />
          )),
          Secrets: Secrets.map(({ SecretName }) => SecretName),
          Configs: Configs.map(({ ConfigName }) => ConfigName),
          Options: optionTexts(Labels),
          Placement: (task.Placement?.Constraints ?? []).map(code),
        }}
      />
    </Card>
  );
}
