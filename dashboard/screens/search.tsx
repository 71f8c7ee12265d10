import type { JSX } from "preact";
import { useEffect, useLayoutEffect, useState } from "preact/hooks";
import type { Swarm } from "../../contract/views/swarm.ts";
import { read } from "../api.ts";
import { usePage } from "../page-context.ts";
import { search, type Entry, type Others } from "../search-entries.ts";
import { Dialog } from "../ui/dialog.tsx";

/** Listing volumes and images queries every node, so they are searched only in swarms up to this size. */
const ASKED_NODES_MAX = 100;

const NONE: Others = { secrets: [], configs: [], networks: [], volumes: [], images: [] };

/** The other lists, as they arrive. Those that the user may not read stay empty. */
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
  const [chosen, setChosen] = useState(0);
  const entries = search(query, { swarm, others, ownLabel: caller?.Label ?? "" }, may);
  useLayoutEffect(() => {
    document.getElementById(`entry-${chosen}`)?.scrollIntoView({ block: "nearest" });
  }, [chosen]);
  const choose = ({ link, action }: Entry): void => {
    onClose();
    if (action) begin(action);
    else if (link !== undefined) location.hash = link;
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    const step = { ArrowDown: 1, ArrowUp: entries.length - 1 }[event.key];
    const entry = entries[chosen];
    if (!entry || (step === undefined && event.key !== "Enter")) return;
    event.preventDefault();
    if (step === undefined) choose(entry);
    else setChosen((chosen + step) % entries.length);
  };
  return (
    <Dialog label="Search" class="palette" onClose={onClose}>
      <input
        type="text"
        role="combobox"
        aria-label="Search"
        aria-expanded="true"
        aria-controls="entries"
        aria-activedescendant={entries.length > 0 ? `entry-${chosen}` : undefined}
        placeholder="A name, or an action such as: scale web"
        autocomplete="off"
        value={query}
        onKeyDown={onKeyDown}
        onInput={(event) => {
          setQuery(event.currentTarget.value);
          setChosen(0);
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
      <footer>
        <button type="button" onClick={onClose}>
          Close
        </button>
      </footer>
    </Dialog>
  );
}
