import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { Followed } from "../../client/follow/follow.ts";
import { DASHBOARD_PATH } from "../../contract/api/extensions.ts";
import type { Info, Node } from "../../contract/api/types.ts";
import { nodeName } from "../../contract/views/swarm.ts";
import { humanDuration } from "../../lib/ago.ts";
import { browserClock } from "../browser-clock.ts";
import { MENU } from "../menu.ts";
import { usePage } from "../page-context.ts";
import type { Route } from "../route.ts";
import { StateLabel } from "../ui/state.tsx";
import { Account } from "./account.tsx";

/** Names the swarm and the user, and opens the search. */
export function Header(props: {
  readonly info: Info | undefined;
  readonly isBehind: boolean | undefined;
  readonly onSearch: () => void;
}): JSX.Element {
  const { info, isBehind, onSearch } = props;
  const { caller, isLive } = usePage();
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
      {isLive && isBehind ? (
        <StateLabel tone="warn" text="behind" />
      ) : (
        <StateLabel tone={isLive ? "good" : "bad"} text={isLive ? "live" : "not live"} />
      )}
      <Account caller={caller} />
    </header>
  );
}

/** Says why the screen is outdated, how old it is, and where else the swarm can be reached. */
export function Outdated(props: {
  readonly known: Followed;
  /** From the manager that serves the page. */
  readonly info: Info | undefined;
}): JSX.Element {
  const { error, swarm } = props.known;
  const { lostAt = Infinity } = usePage().contact;
  const [now, setNow] = useState(browserClock.now());
  useEffect(() => browserClock.after(1_000, () => setNow(browserClock.now())), [now]);
  const [failedAt] = useState(Math.min(now, lostAt));
  const { NodeID, AccessAddresses: ports = {} } = props.info?.Swarm ?? {};
  const addressOf = ({ ID, Status }: Node): string | undefined =>
    ports[ID] ? `https://${ports[ID]}${DASHBOARD_PATH}` : Status.Addr;
  const others = (swarm?.nodes ?? [])
    .filter(({ ID, ManagerStatus }) => ManagerStatus && ID !== NodeID)
    .map((node) => `${nodeName(node)} (${addressOf(node)})`)
    .toSorted();
  return (
    <p class="banner" role="alert">
      {error}
      {"\n"}
      {/* A screen reader would repeat the alert with each second. */}
      <span aria-live="off">
        {swarm && `Not updated for ${humanDuration(now - failedAt).toLowerCase()}. `}
      </span>
      Actions are disabled, and the page keeps trying. If you opened it with swarm dashboard and
      that has ended, run it again.
      {others.length > 0 && `\nOther managers: ${others.join(", ")}.`}
    </p>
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
