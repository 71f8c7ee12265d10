import type { JSX } from "preact";
import { SHOWN_TASKS_MAX } from "../../client/follow/large-swarm.ts";
import { subjectsOf } from "../../contract/views/findings.ts";
import { stackOf } from "../../contract/views/stacks.ts";
import { nodeName, serviceName, slotsOf } from "../../contract/views/swarm.ts";
import { serviceActions } from "../actions/service.ts";
import { serviceRows } from "../core/service-rows.ts";
import { stackLink } from "../route.ts";
import { Actions, Card, Missing, Title } from "../ui/layout.tsx";
import { StateLabel } from "../ui/state.tsx";
import { usePage } from "../page-context.ts";
import { useSites } from "../use-status.ts";
import { Charts, useUsage } from "./charts.tsx";
import { Findings } from "./findings.tsx";
import { ServiceLog } from "./log.tsx";
import { RevisionList } from "./revisions.tsx";
import { IntentLine, Rollout } from "./rollout.tsx";
import { ServiceFacts } from "./service-facts.tsx";
import { SitesOf } from "./sites.tsx";
import { SlotTable } from "./tasks.tsx";
import { TerminalKey } from "./terminal.tsx";
import type { View } from "./view.ts";

function UsageOf({ id, now }: { readonly id: string; readonly now: number }): JSX.Element {
  return <Charts usage={useUsage(now, { kind: "services", id })} />;
}

/** A service: what is wrong, its rollout, tasks and log, what it uses, its settings and revisions. */
export function ServiceScreen({
  name,
  showsLog,
  logTask,
  ...view
}: View & {
  readonly name: string;
  readonly showsLog: boolean;
  readonly logTask: string | undefined;
}): JSX.Element {
  const { swarm, findings, now } = view;
  const { may } = usePage();
  const sites = useSites(view);
  const [row] = serviceRows(
    swarm,
    findings,
    swarm.services.filter((one) => serviceName(one) === name),
  );
  if (!row) return <Missing kind="service" name={name} />;
  const { service, state, running, goal } = row;
  const names = new Map(swarm.nodes.map((node) => [node.ID, nodeName(node)]));
  const tasks = swarm.tasks.filter(({ ServiceID }) => ServiceID === service.ID);
  const slots = slotsOf(tasks, names);
  const stack = stackOf(service);
  const about = (
    <>
      {goal + running === 0 ? "No task runs" : `${running} of ${goal} tasks run`}
      {stack !== "" && (
        <>
          {" "}
          · stack <a href={stackLink(stack)}>{stack}</a>
        </>
      )}
    </>
  );
  return (
    <>
      <Title text={name} state={<StateLabel {...state} />} about={about}>
        <Actions of={serviceActions(service)} />
      </Title>
      <SitesOf services={[service]} sites={sites} />
      <Findings
        hasLog
        swarm={swarm}
        findings={findings.filter((one) => subjectsOf(one).some(({ ID }) => ID === service.ID))}
      />
      <IntentLine service={service} />
      <Rollout service={service} swarm={swarm} goal={goal} now={now} />
      <div class="columns">
        <div>
          <Card title="Tasks" tools={<TerminalKey slots={slots} />}>
            {swarm.loads && goal > SHOWN_TASKS_MAX && (
              <p class="quiet">A sample of its tasks, and those that need attention.</p>
            )}
            <SlotTable outdated={swarm.outdated} slots={slots} names={names} now={now} />
          </Card>
          {may("GET /services/:id/logs") && (
            <ServiceLog
              key={logTask}
              task={logTask}
              row={row}
              slots={slots}
              names={names}
              isWanted={showsLog}
            />
          )}
          <UsageOf id={service.ID} now={now} />
        </div>
        <div>
          <ServiceFacts service={service} />
          <Card title="Revisions">
            <RevisionList service={service} now={now} />
          </Card>
        </div>
      </div>
    </>
  );
}
