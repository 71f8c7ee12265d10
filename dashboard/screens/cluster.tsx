import type { JSX } from "preact";
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { byName } from "../../lib/by-name.ts";
import { formatBytes } from "../../lib/units.ts";
import { columnsOf, huesOf, tilesOf, TILES_MAX, type Column } from "../core/columns.ts";
import { fullestNode, type Room } from "../../client/views/room.ts";
import {
  countOf,
  isJob,
  nodeName,
  serviceName,
  tasksByService,
  type Swarm,
} from "../../client/views/swarm.ts";
import type { Node } from "../../lib/docker-api/types.ts";
import { useAnswer } from "../use-answer.ts";
import type { Finding, NodeLoss } from "../../lib/docker-api/skep-types.ts";
import { quorumNow } from "../../client/views/quorum.ts";
import { serviceLink } from "../route.ts";
import { useIsNear } from "../use-is-near.ts";
import { useLater } from "../use-later.ts";
import { Findings } from "./findings.tsx";
import { UsageButton } from "./usage.tsx";

const NANO = 1e9;

/** Most services and nodes drawn; the search finds the others. */
const SERVICES_MAX = 300;
const NODES_MAX = 200;

/** What is reserved of a resource, and what tasks really use of it, if that was measured. */
function Gauge(props: {
  readonly name: "CPU" | "memory";
  readonly reserved: number;
  readonly used: number | undefined;
  readonly of: number;
}): JSX.Element {
  const { name, reserved, used, of } = props;
  const text = (value: number): string =>
    name === "memory"
      ? formatBytes(value).replace(/(\.\d)\d+/, "$1")
      : String(Math.round((value / NANO) * 10) / 10);
  return (
    <label class="gauge">
      <span>
        {name} {text(Math.max(0, of - reserved))} free of {text(of)}
        {used === undefined ? "" : `, ${text(used)} in use`}
      </span>
      <meter max={Math.max(of, 1)} high={of * 0.9} value={reserved} />
    </label>
  );
}

/** About the height of a node that is not drawn: that of a row of tiles, and of the rest. */
const ROW_TILES = 6;
const ROW_REM = 1.6;
const REST_REM = 8;

/** Names of services by id, and their colours by name. */
interface Paint {
  readonly names: ReadonlyMap<string, string>;
  readonly hues: ReadonlyMap<string, number>;
}

/** The tasks of a node, each with a link to its service. */
function Tiles(props: {
  readonly tasks: Column["tasks"];
  readonly count: number;
  readonly paint: Paint;
  readonly only: string;
}): JSX.Element {
  const { tasks, count, paint, only } = props;
  const others = count - Math.min(tasks.length, TILES_MAX);
  return (
    <div class="tiles">
      {tilesOf(tasks, paint.names, paint.hues).map(({ id, service, hue, state, title }) => (
        <a
          key={id}
          // The list of services leads to the same pages.
          tabIndex={-1}
          href={serviceLink(service)}
          class={`tile ${state} ${service.includes(only) ? "" : "dim"}`}
          style={{ "--hue": String(hue) }}
          title={title}
          aria-label={title}
        />
      ))}
      {others > 0 && <span class="quiet">+{others}</span>}
    </div>
  );
}

function NodeColumn(props: {
  readonly column: Column;
  /** What its tasks use; undefined if that was not measured. */
  readonly used: Room | undefined;
  readonly paint: Paint;
  readonly only: string;
}): JSX.Element {
  const { column, used, paint, only } = props;
  const { node, name, tasks, capacity, allocated } = column;
  const element = useRef<HTMLElement>(null);
  const isNear = useIsNear(element);
  const { Status, Spec, ManagerStatus } = node;
  const tags = [
    Status.State === "ready" ? "" : Status.State,
    Spec.Availability === "active" ? "" : Spec.Availability,
    ManagerStatus ? (ManagerStatus.Leader ? "leader" : "manager") : "",
  ].filter((tag) => tag !== "");
  const rows = Math.max(2, Math.ceil(Math.min(tasks.length, TILES_MAX) / ROW_TILES));
  return (
    <section
      ref={element}
      class={`node ${Status.State === "ready" ? "" : "away"}`}
      style={{ minHeight: isNear ? "" : `${rows * ROW_REM + REST_REM}rem` }}
      aria-label={`Node ${name}`}
    >
      <h3>{name}</h3>
      {isNear && (
        <>
          <p class="tags">{tags.join(" · ") || "worker"}</p>
          <Tiles tasks={tasks} count={allocated.count} paint={paint} only={only} />
          <Gauge name="CPU" reserved={allocated.cpu} used={used?.cpu} of={capacity.cpu} />
          <Gauge
            name="memory"
            reserved={allocated.memory}
            used={used?.memory}
            of={capacity.memory}
          />
        </>
      )}
    </section>
  );
}

/** The scheduler's forecast for the loss of a node. It is asked again when nodes or tasks come or go. */
function Loss({ node, swarm }: { readonly node: Node; readonly swarm: Swarm }): JSX.Element {
  const states = swarm.nodes.map(({ Version }) => Version.Index).join();
  const key = `${node.ID} ${states} ${swarm.tasks.length}`;
  const { value, error } = useAnswer<NodeLoss>("/skep/v1/nodes/what-if", { down: node.ID }, key);
  // Not every role may ask.
  if (error !== "") return <></>;
  const lost = value?.Services.reduce((total, { Lost }) => total + Lost, 0);
  const text =
    lost === 0 ? "its tasks can run elsewhere" : `${lost} of its tasks cannot run elsewhere`;
  return (
    <div>
      <dt>If {nodeName(node)}, the fullest node, fails</dt>
      <dd>{lost === undefined ? "…" : text}</dd>
    </div>
  );
}

function Summary({ swarm }: { readonly swarm: Swarm }): JSX.Element {
  const { total, spare } = quorumNow(swarm.nodes);
  const fullest = useLater(() => fullestNode(swarm), [swarm]);
  const ready = swarm.nodes.filter(({ Status }) => Status.State === "ready").length;
  const managers =
    spare > 0 ? `${spare} more may fail` : total === 1 ? "the only one" : "none may fail";
  return (
    <dl class="summary">
      <div>
        <dt>Nodes</dt>
        <dd>
          {ready} of {swarm.nodes.length} ready
        </dd>
      </div>
      <div>
        <dt>Managers</dt>
        <dd>
          <a href="#/managers">{managers}</a>
        </dd>
      </div>
      {fullest && <Loss node={fullest} swarm={swarm} />}
    </dl>
  );
}

function Services(props: {
  readonly swarm: Swarm;
  readonly hues: Paint["hues"];
  readonly only: string;
}): JSX.Element {
  const { swarm, hues, only } = props;
  const tasks = useMemo(() => tasksByService(swarm.tasks), [swarm]);
  const shown = swarm.services
    .filter((service) => serviceName(service).includes(only))
    .toSorted((a, b) => byName(serviceName(a), serviceName(b)));
  if (swarm.services.length === 0)
    return <p class="quiet">No services yet: swarm service create --help has examples.</p>;
  return (
    <ul class="services">
      {shown.slice(0, SERVICES_MAX).map((service) => {
        const name = serviceName(service);
        const { running, goal } = countOf(service, tasks.get(service.ID) ?? [], swarm);
        return (
          <li key={service.ID}>
            <a href={serviceLink(name)}>
              <i class="tile running" style={{ "--hue": String(hues.get(name) ?? 0) }} />
              <span>{name}</span>
              <b class={running < goal ? "short" : ""}>
                {isJob(service) && goal === 0 ? "job" : `${running}/${goal}`}
              </b>
            </a>
          </li>
        );
      })}
      {shown.length > SERVICES_MAX && <li class="quiet">and {shown.length - SERVICES_MAX} more</li>}
    </ul>
  );
}

/** The first screen: what is wrong now, and where everything runs. */
export function ClusterScreen(props: {
  readonly swarm: Swarm;
  /** Undefined until they have been read. */
  readonly findings: readonly Finding[] | undefined;
}): JSX.Element {
  const { swarm, findings } = props;
  const isWell = findings?.every(({ Level }) => Level === "note");
  const [only, setOnly] = useState("");
  const [used, setUsed] = useState<ReadonlyMap<string, Room>>(new Map());
  // The nodes come a frame after the rest: together they would take too long for one.
  const hasNodes = useLater(() => true, []);
  const columns = useMemo(() => (hasNodes ? columnsOf(swarm) : []), [swarm, hasNodes]);
  const paint = useMemo(
    () => ({
      names: new Map(swarm.services.map((service) => [service.ID, serviceName(service)])),
      hues: huesOf(swarm.services),
    }),
    [swarm],
  );
  const search = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => {
    const focus = (event: KeyboardEvent): void => {
      if (event.key !== "/" || event.target instanceof HTMLInputElement) return;
      event.preventDefault();
      search.current?.focus();
    };
    addEventListener("keydown", focus);
    return () => removeEventListener("keydown", focus);
  }, []);
  return (
    <>
      <h1 class={isWell ? "well" : ""}>
        {isWell === undefined ? "Checking …" : isWell ? "Nothing is wrong" : "What is wrong now"}
      </h1>
      <Findings findings={findings ?? []} />
      <Summary swarm={swarm} />
      <div class="heading">
        <h2>Services</h2>
        <input
          ref={search}
          type="search"
          placeholder="Find a service ( / )"
          aria-label="Find a service"
          value={only}
          onInput={(event) => setOnly(event.currentTarget.value)}
        />
      </div>
      <Services swarm={swarm} hues={paint.hues} only={only} />
      <div class="heading">
        <h2>Nodes</h2>
        {!swarm.loads && <UsageButton tasks={swarm.tasks} onUsage={setUsed} />}
      </div>
      <div class="map">
        {columns.slice(0, NODES_MAX).map((column) => (
          <NodeColumn
            key={column.node.ID}
            column={column}
            used={used.get(column.node.ID)}
            paint={paint}
            only={only}
          />
        ))}
        {columns.length > NODES_MAX && <p class="quiet">and {columns.length - NODES_MAX} more</p>}
      </div>
    </>
  );
}
