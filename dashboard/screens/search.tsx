import type { JSX } from "preact";
import { useEffect, useLayoutEffect, useState } from "preact/hooks";
import type { Swarm } from "../../contract/views/swarm.ts";
import { read } from "../api.ts";
import { usePage } from "../page-context.ts";
import { search, type Entry, type Others } from "../search-entries.ts";
import { Dialog } from "../ui/dialog.tsx";

/** Listing volumes and images queries every node, so they are searched only in swarms up to this size. */
const ASKED_NODES_MAX = 100;

const NONE: Others = { secrets: [], configs: [], networks: [], volumes: [], images: [], teams: [] };

/** The lists of objects that the page does not follow, as they arrive. Those that the user may not read stay empty. */
function useOthers(asksNodes: boolean): Others {
  const [others, setOthers] = useState(NONE);
  useEffect(() => {
    const closing = new AbortController();
    const { signal } = closing;
    const add = (part: Partial<Others>): void => setOthers((known) => ({ ...known, ...part }));
    void Promise.allSettled([
      read("GET /secrets", {}, signal).then((secrets) => add({ secrets })),
      read("GET /configs", {}, signal).then((configs) => add({ configs })),
      read("GET /networks", {}, signal).then((networks) => add({ networks })),
      read("GET /skep/v1/teams", {}, signal).then((teams) => add({ teams })),
      asksNodes &&
        read("GET /skep/v1/volumes", {}, signal).then((all) => add({ volumes: all.Volumes })),
      asksNodes &&
        read("GET /skep/v1/images", {}, signal).then((all) => add({ images: all.Images })),
    ]);
    return () => closing.abort();
  }, [asksNodes]);
  return others;
}

export function Search({ swarm, onClose }: { swarm: Swarm; onClose: () => void }): JSX.Element {
  const { may, begin, caller } = usePage();
  const others = useOthers(swarm.nodes.length <= ASKED_NODES_MAX);
  const [query, setQuery] = useState("");
  // The list changes with the swarm, so the user's choice is an entry and not a position.
  const [picked, pick] = useState<string>();
  const known = { swarm, others, ownLabel: caller?.Label ?? "" };
  const { entries, isFirstMeant } = search(query, known, may);
  const keys = entries.map(({ kind, title, link }) => `${kind} ${title} ${link}`);
  const chosen = picked === undefined && isFirstMeant ? 0 : keys.indexOf(picked ?? "");
  useLayoutEffect(() => {
    document.getElementById(`entry-${chosen}`)?.scrollIntoView({ block: "nearest" });
  }, [chosen]);
  const choose = ({ link, action }: Entry): void => {
    onClose();
    if (action) begin(action);
    else if (link !== undefined) location.hash = link;
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    const next = { ArrowDown: chosen + 1, ArrowUp: Math.max(chosen, 0) - 1 }[event.key];
    const entry = entries[chosen];
    if (next === undefined && event.key !== "Enter") return;
    event.preventDefault();
    if (next !== undefined) pick(keys.at(next % keys.length));
    else if (entry) choose(entry);
  };
  return (
    <Dialog label="Search" class="palette" onClose={onClose}>
      <input
        type="text"
        role="combobox"
        aria-label="Search"
        aria-expanded="true"
        aria-controls="entries"
        aria-activedescendant={entries[chosen] ? `entry-${chosen}` : undefined}
        placeholder="A name, or an action such as: scale web"
        autocomplete="off"
        value={query}
        onKeyDown={onKeyDown}
        onInput={(event) => {
          setQuery(event.currentTarget.value);
          pick(undefined);
        }}
      />
      <ul id="entries" role="listbox" aria-label="Results" tabIndex={0}>
        {entries.map((entry, at) => (
          <li
            key={at}
            id={`entry-${at}`}
            role="option"
            aria-selected={at === chosen}
            onClick={() => choose(entry)}
          >
            <span>{entry.title}</span> <small>{entry.kind}</small>
          </li>
        ))}
      </ul>
      {entries.length === 0 && <p class="empty">Nothing is called “{query}”.</p>}
      {entries.length > 0 && chosen < 0 && (
        <p class="quiet" role="status">
          Choose one with the arrow keys, or type its whole name.
        </p>
      )}
      <footer>
        <button type="button" onClick={onClose}>
          Close
        </button>
      </footer>
    </Dialog>
  );
}
