import type { JSX } from "preact";
import type { Followed } from "../../client/follow/follow.ts";
import { managersKey } from "../../client/views/quorum.ts";
import { fullestNode } from "../../client/views/room.ts";
import { nodeName, type Swarm } from "../../contract/views/swarm.ts";
import type { Node } from "../../contract/api/types.ts";
import { fitsQuorum, lossText } from "../core/states.ts";
import { usePage } from "../page-context.ts";
import { Title } from "../ui/layout.tsx";
import { useAnswer } from "../use-answer.ts";
import { useLater } from "../use-later.ts";
import { useStatus } from "../use-status.ts";
import { Charts, useUsage } from "./charts.tsx";
import { Findings } from "./findings.tsx";
import { NodeMap } from "./node-map.tsx";
import { DeployLink } from "./deploy-link.tsx";
import { NodeLine, ProjectTable } from "./status.tsx";
import { TeamQuota } from "./teams.tsx";
import type { View } from "./view.ts";

/** The scheduler's forecast for the loss of a node. It is asked again when nodes or tasks come or go. */
function Loss({ node, swarm }: { readonly node: Node; readonly swarm: Swarm }): JSX.Element {
  const states = swarm.nodes.map(({ Version }) => Version.Index).join();
  const key = `${states} ${swarm.tasks.length}`;
  const { value, error } = useAnswer(
    "GET /skep/v1/nodes/what-if",
    { query: { down: [node.ID] } },
    key,
  );
  // Errors are not shown, because not every role may ask for the forecast.
  if (!value || error !== "" || !fitsQuorum(value, node, swarm.nodes)) return <></>;
  return (
    <p class="quiet">
      If {nodeName(node)}, the fullest node, fails, {lossText(value)}.
    </p>
  );
}

/** The first screen: the view of `swarm status`, then charts, and where everything runs. */
export function OverviewScreen({
  known,
  ...view
}: View & { readonly known: Followed }): JSX.Element {
  const { swarm, now } = view;
  const { status, isReading, sites } = useStatus(view, known);
  const { Attention: findings, Unknown: unknown } = status;
  const team = usePage().caller?.Team;
  const usage = useUsage(now);
  const fullest = useLater(() => fullestNode(swarm), [swarm]);
  // A new key discards the forecast for another node, or for other managers.
  const lossKey = `${fullest?.ID} ${managersKey(swarm.nodes)}`;
  return (
    <>
      <Title
        text={isReading ? "Checking …" : status.Summary}
        about={!isReading && unknown.length > 0 && `Not checked: ${unknown.join("; ")}.`}
      >
        <DeployLink />
      </Title>
      <ProjectTable status={status} sites={sites.value ?? []} now={now} />
      <NodeLine status={status} nodes={swarm.nodes} />
      {team && <TeamQuota name={team} {...view} />}
      <div class={findings.length > 0 ? "beside" : ""}>
        <Findings swarm={swarm} findings={findings} />
        <Charts usage={usage} />
      </div>
      <div class="heading">
        <h2>Where the tasks run</h2>
        {fullest && swarm.nodes.length > 1 && <Loss key={lossKey} node={fullest} swarm={swarm} />}
      </div>
      <NodeMap swarm={swarm} usage={usage.value} />
    </>
  );
}
