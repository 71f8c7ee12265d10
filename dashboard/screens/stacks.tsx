import type { JSX } from "preact";
import type { Followed } from "../../client/follow/follow.ts";
import { capitalize } from "../../lib/ago.ts";
import { groupBy } from "../../lib/group-by.ts";
import {
  dependencyText,
  shortName,
  stackOf,
  stacksOf,
  type Member,
  type Stack,
} from "../../contract/views/stacks.ts";
import { isStopped } from "../../contract/views/stopped.ts";
import { STACK_LABEL } from "../../contract/api/labels.ts";
import { stackActions } from "../actions/stack.ts";
import { serviceRows, stackTroubles, type ServiceRow } from "../core/service-rows.ts";
import { verdictState, type Tone } from "../core/states.ts";
import { usePage } from "../page-context.ts";
import { serviceLink, stackLink } from "../route.ts";
import { Actions, Card, Missing, Title } from "../ui/layout.tsx";
import { StateLabel } from "../ui/state.tsx";
import { useAnswer } from "../use-answer.ts";
import { useStatus } from "../use-status.ts";
import { StackBackups } from "./backups.tsx";
import { DeployLink } from "./deploy-link.tsx";
import { Findings } from "./findings.tsx";
import { StackLog } from "./log.tsx";
import { ReleaseList } from "./releases.tsx";
import { Rollout } from "./rollout.tsx";
import { ServiceTable } from "./services.tsx";
import { SitesOf } from "./sites.tsx";
import type { View } from "./view.ts";

/** The states of services, by name. */
type Tones = ReadonlyMap<string, Tone>;

/** Maximum number of stacks shown; each has its own page. */
const STACKS_MAX = 100;

function MemberCard(props: { member: Member; stack: string; tones: Tones }): JSX.Element {
  const { member, stack, tones } = props;
  const { name, shortName, dependencies, waits, isHeld, running, goal } = member;
  return (
    <li class="member">
      <a class={`state ${tones.get(name) ?? "idle"}`} href={serviceLink(name)}>
        {shortName}
      </a>
      <b>{goal === 0 ? "" : `${running}/${goal}`}</b>
      {waits !== "" && !isHeld && <p>{capitalize(waits)}</p>}
      {dependencies.length > 0 && (
        <ul>
          {dependencies.map((dependency) => (
            <li
              key={dependency.Service}
              class={`dependency ${dependency.Met && !dependency.unfinished ? "met" : "unmet"}`}
            >
              {dependencyText(dependency, stack)}
            </li>
          ))}
        </ul>
      )}
    </li>
  );
}

/** The services of a stack from left to right, in the order in which their dependencies let them start. */
function Steps(props: { stack: Stack; rows: readonly ServiceRow[]; now: number }): JSX.Element {
  const { stack, rows, now } = props;
  const { name, steps, waitsFor } = stack;
  const tones = new Map(rows.map((row) => [row.name, row.state.tone]));
  const stopped = rows
    .filter(({ service }) => isStopped(service.Spec))
    .map((row) => shortName(row.name, name));
  const troubles = stackTroubles(stack, rows, now);
  return (
    <>
      {troubles.map((text) => (
        <p key={text} class="short">
          {text}
        </p>
      ))}
      {waitsFor.length > 0 && <p>Not ready: {waitsFor.join(", ")}.</p>}
      {stopped.length > 0 && <p>Stopped: {stopped.join(", ")}.</p>}
      {waitsFor.length + troubles.length + stopped.length === 0 && (
        <p class="quiet">Everything runs.</p>
      )}
      <ol class="steps">
        {steps.map((members, at) => (
          <li key={at}>
            <ul>
              {members.map((member) => (
                <MemberCard key={member.name} member={member} stack={name} tones={tones} />
              ))}
            </ul>
          </li>
        ))}
      </ol>
    </>
  );
}

export function StacksScreen({ swarm, findings, now }: View): JSX.Element {
  const stacks = stacksOf(swarm);
  const rows = groupBy(serviceRows(swarm, findings), ({ service }) => stackOf(service));
  return (
    <>
      <Title text="Stacks">
        <DeployLink />
      </Title>
      {stacks.length === 0 && (
        <p class="empty">No stacks. A stack is the services of a Compose file.</p>
      )}
      {stacks.slice(0, STACKS_MAX).map((stack) => (
        <section key={stack.name} class="card">
          <h2>
            <a href={stackLink(stack.name)}>{stack.name}</a>
          </h2>
          <Steps stack={stack} rows={rows.get(stack.name) ?? []} now={now} />
        </section>
      ))}
      {stacks.length > STACKS_MAX && <p class="quiet">and {stacks.length - STACKS_MAX} more</p>}
    </>
  );
}

/** The page's lists lag behind a deployment, so only the leader can say that a stack does not exist. */
function UnlistedStack({ name, changes }: { name: string; changes: number }): JSX.Element {
  const filters = { label: [`${STACK_LABEL}=${name}`] };
  const query = { filters, consistency: "linearizable" } as const;
  const { value, error } = useAnswer("GET /services", { query }, changes);
  if (value?.length === 0) return <Missing kind="stack" name={name} />;
  return <Title text={name} about={error || "Reading the stack …"} />;
}

export function StackScreen({
  name,
  known,
  ...view
}: View & { readonly name: string; readonly known: Followed }): JSX.Element {
  const { swarm, findings, now } = view;
  const { may } = usePage();
  const { status, isReading, sites, stacks } = useStatus(view, known);
  const project = status.Projects.find(({ Name }) => Name === name);
  const stack = stacksOf(swarm).find((one) => one.name === name);
  if (!stack) return <UnlistedStack key={name} name={name} changes={view.changes} />;
  const rows = serviceRows(
    swarm,
    findings,
    swarm.services.filter((one) => stackOf(one) === name),
  );
  const services = rows.map((row) => row.service);
  return (
    <>
      <Title
        text={name}
        state={project && !isReading && <StateLabel {...verdictState(project.Health)} />}
      >
        <DeployLink stack={name} />
        <Actions of={stackActions(name, services)} />
      </Title>
      <SitesOf services={services} sites={sites} />
      <Findings swarm={swarm} findings={project?.Findings ?? []} />
      {rows.map(({ service, goal }) => (
        <Rollout key={service.ID} service={service} goal={goal} now={now} swarm={swarm} />
      ))}
      <ServiceTable rows={rows} now={now} />
      <div class="columns">
        <div>
          {may("GET /services/:id/logs") && <StackLog name={name} rows={rows} swarm={swarm} />}
          {may("GET /skep/v1/volume-backups") && (
            <StackBackups services={services} all={swarm.services} nodes={swarm.nodes} now={now} />
          )}
          <Card title="Order of start">
            <Steps stack={stack} rows={rows} now={now} />
          </Card>
        </div>
        <Card title="Releases">
          <ReleaseList name={name} stacks={stacks} now={now} />
        </Card>
      </div>
    </>
  );
}
