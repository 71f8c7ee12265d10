import type { JSX } from "preact";
import { ago, capitalize } from "../../lib/ago.ts";
import { shortImage } from "../../client/views/service-changes.ts";
import type { Service } from "../../lib/docker-api/service-types.ts";
import type { Task } from "../../lib/docker-api/types.ts";
import { shellWord } from "../../lib/words.ts";
import { SHOWN_TASKS_MAX } from "../../client/follow/large-swarm.ts";
import { steering, type Steering } from "../../client/views/rollout.ts";
import {
  hasFailed,
  nodeName,
  reasonOf,
  serviceName,
  slotsOf,
  type Slot,
  type Swarm,
} from "../../client/views/swarm.ts";
import type { Finding } from "../../lib/docker-api/skep-types.ts";
import { change } from "../api.ts";
import { ChangeButton, type Change } from "./change.tsx";
import { ServiceLog } from "./log.tsx";
import { RevisionList } from "./revisions.tsx";
import { TerminalKey, TerminalLink } from "./terminal.tsx";
import { Findings } from "./findings.tsx";

/** Slots drawn; a service may have thousands. */
const SLOTS_MAX = 100;

type NodeNames = ReadonlyMap<string, string>;

/** A task as a part of its slot's life. */
function Life({ task, names, now }: { task: Task; names: NodeNames; now: number }): JSX.Element {
  const { State, Timestamp, ContainerStatus } = task.Status;
  const kind = State === "running" ? "running" : hasFailed(task) ? "failed" : "other";
  const exit = ContainerStatus?.ExitCode;
  const reason = reasonOf(task) || (hasFailed(task) && exit ? `exit status ${exit}` : "");
  return (
    <li class={`life ${kind}`}>
      <b>{State}</b> <span class="quiet">{ago(Timestamp, now)}</span>
      {task.NodeID && <span> on {names.get(task.NodeID) ?? task.NodeID}</span>}
      {reason !== "" && <p>{reason}</p>}
      <TerminalLink task={task} />
    </li>
  );
}

function Slots(props: { slots: readonly Slot[]; names: NodeNames; now: number }): JSX.Element {
  const { slots, names, now } = props;
  if (slots.length === 0) return <p class="quiet">It has no tasks.</p>;
  return (
    <ul class="slots">
      {slots.slice(0, SLOTS_MAX).map(({ place, tasks }) => (
        <li key={place}>
          <h3>{names.get(place) ?? place}</h3>
          <ol>
            {tasks.toReversed().map((task) => (
              <Life key={task.ID} task={task} names={names} now={now} />
            ))}
          </ol>
        </li>
      ))}
      {slots.length > SLOTS_MAX && <li class="quiet">and {slots.length - SLOTS_MAX} more</li>}
    </ul>
  );
}

/** The change that a steering command makes. */
function changeOf(verb: Steering, service: Service): Change {
  return {
    label: `${capitalize(verb)} the rollout`,
    command: `swarm service update --${verb} ${shellWord(serviceName(service))}`,
    run: (signal) => change(`/skep/v1/services/${service.ID}/${verb}`, {}, signal),
  };
}

function Rollout({ service, now }: { service: Service; now: number }): JSX.Element {
  const { State, Message = "", StartedAt, CompletedAt } = service.UpdateStatus ?? {};
  if (!State) return <></>;
  return (
    <section>
      <h2>Rollout</h2>
      <p>
        <b>{State.replaceAll("_", " ")}</b>{" "}
        <span class="quiet">{ago(CompletedAt || StartedAt, now)}</span> {Message}
      </p>
      {steering(service).map((verb) => (
        <ChangeButton key={verb} {...changeOf(verb, service)} />
      ))}
    </section>
  );
}

/** A service: its slots with deaths and reasons, its rollout, revisions and log. */
export function ServiceScreen(props: {
  readonly name: string;
  readonly swarm: Swarm;
  readonly findings: readonly Finding[];
  readonly now: number;
}): JSX.Element {
  const { name, swarm, findings, now } = props;
  const service = swarm.services.find((one) => serviceName(one) === name);
  if (!service)
    return (
      <>
        <h1>No service is called {name}</h1>
        <p>
          It may have been removed. <a href="#/">See all services</a>
        </p>
      </>
    );
  const { Image = "", Args = [] } = service.Spec.TaskTemplate.ContainerSpec ?? {};
  const isProcess = service.Spec.Labels?.["skep.runtime"] === "process";
  const names = new Map(swarm.nodes.map((node) => [node.ID, nodeName(node)]));
  const slots = slotsOf(
    swarm.tasks.filter(({ ServiceID }) => ServiceID === service.ID),
    names,
  );
  const places = new Map(
    slots.flatMap(({ place, tasks }) =>
      tasks.map(({ ID }) => [ID, names.get(place) ?? place] as const),
    ),
  );
  return (
    <>
      <h1>{name}</h1>
      <p class="quiet">{isProcess ? Args.join(" ") : shortImage(Image)}</p>
      <Findings findings={findings.filter(({ Subject }) => Subject.ID === service.ID)} />
      <Rollout service={service} now={now} />
      <h2>Slots</h2>
      {swarm.loads && (service.ServiceStatus?.DesiredTasks ?? 0) > SHOWN_TASKS_MAX && (
        <p class="quiet">A sample of its tasks, and those that need attention.</p>
      )}
      <TerminalKey slots={slots} />
      <Slots slots={slots} names={names} now={now} />
      <h2>Revisions</h2>
      <RevisionList service={service} now={now} />
      <ServiceLog serviceId={service.ID} places={places} />
    </>
  );
}
