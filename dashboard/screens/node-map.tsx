import type { JSX } from "preact";
import { useMemo, useRef } from "preact/hooks";
import { serviceName, type Swarm } from "../../contract/views/swarm.ts";
import type { Usage, UsagePoint } from "../../contract/api/skep-types.ts";
import { columnsOf, tilesOf, TILES_MAX, type Column } from "../core/columns.ts";
import { nodeState, roleOf } from "../core/states.ts";
import { cpusText, sizeText } from "../core/text.ts";
import { measured, partialMark } from "../core/usage.ts";
import { usePage } from "../page-context.ts";
import { nodeLink, serviceLink } from "../route.ts";
import { NodeStateLabel } from "../ui/state.tsx";
import { useIsNear } from "../use-is-near.ts";
import { useLater } from "../use-later.ts";

const NANO = 1e9;
/** Maximum number of nodes shown; the node list has the rest. */
const NODES_MAX = 200;

/** Estimated height of a node that is not rendered: per row of tiles, and for the rest. */
const ROW_TILES = 12;
const ROW_REM = 1.1;
const REST_REM = 8;

/** Whether the user sees only some of the tasks, so that a node's load is unknown. */
export function useSeesPart(): boolean {
  const { caller } = usePage();
  return Boolean(caller?.Team || caller?.Label);
}

/** What a node's tasks use of its CPUs or memory, and what they reserve. */
export function Gauge(props: {
  readonly of: "cpu" | "memory";
  readonly column: Pick<Column, "capacity" | "allocated">;
  readonly point: UsagePoint | undefined;
}): JSX.Element {
  const { of, column } = props;
  const whose = useSeesPart() ? " by your tasks" : "";
  const all = column.capacity[of];
  const reserved = column.allocated[of];
  const cpus = measured(props.point, "CPUs");
  const used = of === "cpu" ? cpus && cpus * NANO : measured(props.point, "MemoryBytes");
  const text = (value: number): string => (of === "cpu" ? cpusText(value / NANO) : sizeText(value));
  const width = (value = 0): string => `${Math.min(100, (100 * value) / (all || 1))}%`;
  return (
    <div class={`gauge ${(used ?? 0) > 0.9 * all ? "warn" : ""}`}>
      <span>
        {used !== undefined && partialMark(props.point)}
        {text(used ?? reserved)} of {text(all)} {of === "cpu" ? "CPUs " : ""}
        {used === undefined ? `reserved${whose}` : "in use"}
      </span>
      <div title={`${text(reserved)} reserved`}>
        <i class="reserved" style={{ width: width(reserved) }} />
        <i style={{ width: width(used) }} />
      </div>
    </div>
  );
}

function NodeCard(props: {
  readonly column: Column;
  readonly point: UsagePoint | undefined;
  /** Service names by id. */
  readonly names: ReadonlyMap<string, string>;
}): JSX.Element {
  const { column, point, names } = props;
  const { node, name, tasks, allocated } = column;
  const element = useRef<HTMLElement>(null);
  const isNear = useIsNear(element);
  const seesPart = useSeesPart();
  const drawn = Math.min(tasks.length, TILES_MAX);
  return (
    <section
      ref={element}
      class="card node"
      style={{ minHeight: isNear ? "" : `${Math.ceil(drawn / ROW_TILES) * ROW_REM + REST_REM}rem` }}
      aria-label={`Node ${name}`}
    >
      <h3>
        <a href={nodeLink(node.ID)}>{name}</a>
      </h3>
      {isNear && (
        <>
          <p class="quiet">
            <NodeStateLabel {...nodeState(node)} /> {roleOf(node)}
            {seesPart && ", only your tasks are shown"}
          </p>
          <div class="tiles">
            {tilesOf(tasks, names).map(({ id, service, state, title }) => (
              // The tiles are left out of the tab order, because the node's page links to the same services.
              <a
                key={id}
                tabIndex={-1}
                href={serviceLink(service)}
                class={`tile ${state}`}
                title={title}
                aria-label={title}
              />
            ))}
            {allocated.count > drawn && <span class="quiet">+{allocated.count - drawn}</span>}
          </div>
          <Gauge of="cpu" column={column} point={point} />
          <Gauge of="memory" column={column} point={point} />
        </>
      )}
    </section>
  );
}

export function NodeMap({ swarm, usage }: { swarm: Swarm; usage: Usage | undefined }): JSX.Element {
  // The map is rendered one frame after the rest of the screen, because rendering both would take longer than a frame.
  const isDue = useLater(() => true, []);
  const columns = useMemo(() => (isDue ? columnsOf(swarm) : []), [swarm, isDue]);
  const names = useMemo(
    () => new Map(swarm.services.map((service) => [service.ID, serviceName(service)])),
    [swarm],
  );
  return (
    <div class="map">
      {columns.slice(0, NODES_MAX).map((column) => (
        <NodeCard
          key={column.node.ID}
          column={column}
          point={usage?.Latest[column.node.ID]}
          names={names}
        />
      ))}
      {columns.length > NODES_MAX && <a href="#/nodes">and {columns.length - NODES_MAX} more</a>}
    </div>
  );
}
