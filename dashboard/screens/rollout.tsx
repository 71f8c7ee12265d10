import type { JSX } from "preact";
import { isRunning } from "../../client/views/choose-task.ts";
import { serviceName, type Swarm } from "../../contract/views/swarm.ts";
import { ago } from "../../lib/ago.ts";
import type { ServiceIntent } from "../../contract/api/intent-types.ts";
import type { ReleaseStatus, Service } from "../../contract/api/service-types.ts";
import { isUpdating } from "../../contract/views/lifecycle.ts";
import { isStopped } from "../../contract/views/stopped.ts";
import { updateStateText } from "../../contract/views/state-texts.ts";
import { rolloutActions } from "../actions/service.ts";
import { Actions, Card } from "../ui/layout.tsx";

/** A rollout that has ended is shown for this long. */
const SHOWN_MS = 600_000;

const PHASES: Readonly<Record<ReleaseStatus["Phase"], string>> = {
  tasks: "replacing tasks",
  pause: "pausing",
  gates: "checking gates",
  wait: "waiting for you",
};

function Steps({ Step, Steps: count, Phase }: ReleaseStatus): JSX.Element {
  return (
    <ol class="release">
      {Array.from({ length: count }, (_, at) => at + 1).map((step) => (
        <li
          key={step}
          class={step < Step ? "done" : ""}
          aria-current={step === Step ? "step" : undefined}
        >
          Step {step}
          {step === Step && `: ${PHASES[Phase]}`}
        </li>
      ))}
    </ol>
  );
}

const INTENTS: Readonly<Record<ServiceIntent["Action"], string>> = {
  stop: "stopping",
  start: "starting",
  wait: "starting",
  restart: "restarting",
  remove: "being removed",
};

/** The stop, start, restart or removal that the managers have not finished. */
export function IntentLine({ service }: { readonly service: Service }): JSX.Element {
  const { Intent } = service;
  if (!Intent || (Intent.Phase === "done" && !Intent.Error)) return <></>;
  return (
    <p class={Intent.Error ? "short outcome" : "outcome"}>
      {serviceName(service)}: {INTENTS[Intent.Action]}
      {Intent.Phase === "waiting" && ", when its turn comes"}
      {Intent.Error ? `, but ${Intent.Error}` : " …"}
    </p>
  );
}

export function Rollout(props: {
  readonly service: Service;
  readonly swarm: Swarm;
  readonly goal: number;
  readonly now: number;
}): JSX.Element {
  const { service, swarm, goal, now } = props;
  const {
    State = "",
    Message = "",
    StartedAt,
    CompletedAt = "",
    Release,
    Failure,
  } = service.UpdateStatus ?? {};
  if (State.endsWith("completed"))
    return now - Date.parse(CompletedAt) < SHOWN_MS ? (
      <p class={`${Failure ? "short" : "quiet"} outcome`}>
        {serviceName(service)}: {Failure && "update failed, "}
        {Message} {ago(CompletedAt, now).toLowerCase()}.
      </p>
    ) : (
      <></>
    );
  // The rollout of a stopped service only goes on when that is started.
  if (State === "" || (isStopped(service.Spec) && isUpdating(service))) return <></>;
  const running = swarm.tasks.filter((task) => task.ServiceID === service.ID && isRunning(task));
  const current = running.filter(({ ID }) => !swarm.outdated?.has(ID)).length;
  return (
    <Card
      title={`Rollout of ${serviceName(service)}: ${updateStateText(service)}`}
      tools={<Actions of={rolloutActions(service)} />}
    >
      <progress max={Math.max(1, goal)} value={current} aria-label="New tasks that run" />
      {Release && Release.Steps > 0 && <Steps {...Release} />}
      <p>
        {current} of {goal} new tasks run, and {running.length - current} old ones.{" "}
        <span class="quiet">
          Started {ago(StartedAt, now).toLowerCase()}: {Message}
        </span>
      </p>
    </Card>
  );
}
