import type { JSX } from "preact";
import type { Change, Changes } from "../../lib/docker-api/skep-types.ts";
import { ago } from "../../lib/ago.ts";
import { nodeName, type Swarm } from "../../client/views/swarm.ts";
import { serviceLink } from "../route.ts";
import { useAnswer } from "../use-answer.ts";
import { Command } from "./command.tsx";

/** Changes shown, the newest. */
const LIMIT = 200;

function ChangeRow(props: {
  readonly change: Change;
  readonly names: ReadonlyMap<string, string>;
  readonly now: number;
}): JSX.Element {
  const { change, names, now } = props;
  const { Action, Kind, ID, Name, Time, Person, Verb, Fields } = change;
  if (Action === "missing") return <li class="quiet">Earlier changes are missing here.</li>;
  const text = `${Action} ${Kind} ${Name || (names.get(ID) ?? ID)}`;
  return (
    <li>
      <time dateTime={Time} title={Time}>
        {ago(Time, now)}
      </time>
      <div>
        {Kind === "service" && Action !== "remove" ? <a href={serviceLink(Name)}>{text}</a> : text}{" "}
        <span class="quiet">by {Person || Verb || "unknown"}</span>
        {Fields.length > 0 && <p class="quiet">{Fields.join(", ")}</p>}
      </div>
    </li>
  );
}

/** Who changed what, the newest first. `changes` grows when there may be more. */
export function HistoryScreen(props: {
  readonly swarm: Swarm;
  readonly changes: number;
  readonly now: number;
}): JSX.Element {
  const { swarm, changes, now } = props;
  const names = new Map(swarm.nodes.map((node) => [node.ID, nodeName(node)]));
  const { value, error } = useAnswer<Changes>("/skep/v1/changes", { limit: LIMIT }, changes);
  const all = value?.Changes.toSorted((a, b) => b.Version - a.Version) ?? [];
  return (
    <>
      <h1>History</h1>
      {error !== "" && <p class="banner">{error}</p>}
      <ol class="history">
        {all.map((change) => (
          <ChangeRow
            key={`${change.Version} ${change.ID}`}
            change={change}
            names={names}
            now={now}
          />
        ))}
      </ol>
      {all.length === LIMIT && (
        <>
          <p class="quiet">Older ones:</p>
          <Command text={`swarm history --limit ${10 * LIMIT}`} />
        </>
      )}
    </>
  );
}
