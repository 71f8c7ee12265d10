import type { JSX } from "preact";
import type { Followed } from "../../client/follow/follow.ts";
import type { ProjectStatus, ServiceHealth } from "../../client/views/status.ts";
import type { Service } from "../../contract/api/service-types.ts";
import { groupBy } from "../../lib/group-by.ts";
import { dependencyText, shortName, stackOf, startOrder } from "../../contract/views/stacks.ts";
import { serviceName } from "../../contract/views/swarm.ts";
import { STACK_LABEL } from "../../contract/api/labels.ts";
import { stackActions } from "../actions/stack.ts";
import { serviceRows } from "../core/service-rows.ts";
import { stackNews } from "../core/stack-state.ts";
import { verdictState } from "../core/states.ts";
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
import { IntentLine, Rollout } from "./rollout.tsx";
import { ServiceTable } from "./services.tsx";
import { SitesOf } from "./sites.tsx";
import { AssignStack } from "./teams.tsx";
import type { View } from "./view.ts";

/** Maximum number of stacks shown; each has its own page. */
const STACKS_MAX = 100;

function MemberCard(props: {
  readonly service: Service;
  /** Undefined until the managers have answered. */
  readonly health: ServiceHealth | undefined;
}): JSX.Element {
  const { service, health } = props;
  const [name, stack] = [serviceName(service), stackOf(service)];
  const state = health && verdictState(health.Health);
  const dependencies = service.ServiceStatus?.Dependencies ?? [];
  return (
    <li class="member">
      <a class={`state ${state?.tone ?? "idle"}`} href={serviceLink(name)}>
        {shortName(name, stack)}
      </a>
      <b>{health?.Wanted ? `${health.Ready}/${health.Wanted}` : ""}</b>
      {state && state.tone !== "good" && <p>{state.text}</p>}
      {dependencies.length > 0 && (
        <ul>
          {dependencies.map((dependency) => (
            <li key={dependency.Service} class={`dependency ${dependency.Met ? "met" : "unmet"}`}>
              {dependencyText(dependency, stack)}
            </li>
          ))}
        </ul>
      )}
    </li>
  );
}

/** The services of a stack from left to right, in the order in which their dependencies let them start. */
function Steps(props: {
  readonly services: readonly Service[];
  readonly project: ProjectStatus | undefined;
}): JSX.Element {
  const healths = new Map(props.project?.Services.map((one) => [one.Name, one]));
  return (
    <ol class="steps">
      {startOrder(props.services).map((step, at) => (
        <li key={at}>
          <ul>
            {step.map((one) => (
              <MemberCard key={one.ID} service={one} health={healths.get(serviceName(one))} />
            ))}
          </ul>
        </li>
      ))}
    </ol>
  );
}

export function StacksScreen({ known, ...view }: View & { readonly known: Followed }): JSX.Element {
  const { status, isReading } = useStatus(view, known);
  const stacks = status.Projects;
  const services = groupBy(view.swarm.services, stackOf);
  return (
    <>
      <Title text="Stacks">
        <DeployLink />
      </Title>
      {stacks.length === 0 && (
        <p class="empty">No stacks. A stack is the services of a Compose file.</p>
      )}
      {stacks.slice(0, STACKS_MAX).map((project) => (
        <section key={project.Name} class="card">
          <h2>
            <a href={stackLink(project.Name)}>{project.Name}</a>
          </h2>
          <p>{!isReading && <StateLabel {...verdictState(project.Health)} />}</p>
          {stackNews(project).map((text) => (
            <p key={text}>{text}</p>
          ))}
          <Steps
            services={services.get(project.Name) ?? []}
            project={isReading ? undefined : project}
          />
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
  const services = swarm.services.filter((one) => stackOf(one) === name);
  if (services.length === 0) return <UnlistedStack key={name} name={name} changes={view.changes} />;
  const rows = serviceRows(swarm, findings, services);
  return (
    <>
      <Title
        text={name}
        state={project && !isReading && <StateLabel {...verdictState(project.Health)} />}
      >
        {may("POST /skep/v1/ownership") && (
          <AssignStack {...view} name={name} services={services} />
        )}
        <DeployLink stack={name} />
        <Actions of={stackActions(name, services)} />
      </Title>
      <SitesOf services={services} sites={sites} />
      <Findings swarm={swarm} findings={project?.Findings ?? []} />
      {services.map((one) => (
        <IntentLine key={one.ID} service={one} />
      ))}
      {rows.map(({ service, goal }) => (
        <Rollout key={service.ID} service={service} goal={goal} now={now} swarm={swarm} />
      ))}
      <ServiceTable rows={rows} now={now} />
      <div class="columns">
        <div>
          {may("GET /services/:id/logs") && <StackLog name={name} rows={rows} swarm={swarm} />}
          {may("GET /skep/v1/volume-backups") && (
            <StackBackups
              name={name}
              services={services}
              all={swarm.services}
              nodes={swarm.nodes}
              now={now}
            />
          )}
          <Card title="Order of start">
            <Steps services={services} project={isReading ? undefined : project} />
          </Card>
        </div>
        <Card title="Releases">
          <ReleaseList name={name} stacks={stacks} now={now} />
        </Card>
      </div>
    </>
  );
}
