import type { JSX } from "preact";
import type { Caller } from "../../contract/api/skep-types.ts";
import { MENU } from "../menu.ts";
import { usePage } from "../page-context.ts";
import type { Route } from "../route.ts";
import { StateLabel } from "../ui/state.tsx";
import { useAnswer } from "../use-answer.ts";
import { Account } from "./account.tsx";

/** Names the swarm and the user, and opens the search. */
export function Header(props: {
  readonly caller: Caller | undefined;
  readonly isLive: boolean;
  readonly onSearch: () => void;
}): JSX.Element {
  const { caller, isLive, onSearch } = props;
  const { value: info } = useAnswer("GET /info", {}, isLive);
  // Every swarm is called "default", so it is named after its DNS name, or else after the manager.
  const isNamed = !/^(localhost|[\d.]+|\[.*)$/.test(location.hostname);
  return (
    <header>
      <a class="brand" href="#/">
        Skep
      </a>
      {info && (
        <span class="place" title={`Swarm ${info.Swarm.Cluster?.ID ?? ""}`}>
          swarm at <b>{isNamed ? location.hostname : info.Name}</b>{" "}
          {isNamed && <span class="minor">through {info.Name}</span>}
        </span>
      )}
      <button type="button" class="search" onClick={onSearch}>
        Search <span class="minor">objects and actions</span> <kbd>/</kbd>
      </button>
      <StateLabel tone={isLive ? "good" : "bad"} text={isLive ? "live" : "not live"} />
      <Account caller={caller} />
    </header>
  );
}

export function Menu({ screen }: { readonly screen: Route["screen"] }): JSX.Element {
  const { may } = usePage();
  return (
    <nav aria-label="Screens">
      {MENU.map((group, at) => (
        <div key={at}>
          {group
            .filter(({ needs }) => needs === undefined || may(needs))
            .map(({ title, link, screens }) => (
              <a
                key={link}
                href={link}
                aria-current={screens.includes(screen) ? "page" : undefined}
              >
                {title}
              </a>
            ))}
        </div>
      ))}
    </nav>
  );
}
