import { render, type JSX } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { browserClock } from "./browser-clock.ts";
import { followSwarm, type Followed } from "../client/follow/follow.ts";
import type { Focus } from "../client/follow/large-swarm.ts";
import { serviceName } from "../client/views/swarm.ts";
import { pageApi } from "./api.ts";
import { useRoute, type Route } from "./route.ts";
import { ClusterScreen } from "./screens/cluster.tsx";
import { HistoryScreen } from "./screens/history.tsx";
import { JobsScreen } from "./screens/jobs.tsx";
import { ManagersScreen } from "./screens/managers.tsx";
import { NetworksScreen } from "./screens/networks.tsx";
import { ServiceScreen } from "./screens/service.tsx";
import { StackScreen, StacksScreen } from "./screens/stacks.tsx";
import { TerminalScreen } from "./screens/terminal.tsx";

/** The screens that every page leads to. */
const MENU = [
  { title: "Cluster", link: "#/", screens: ["cluster"] },
  { title: "Stacks", link: "#/stacks", screens: ["stacks", "stack"] },
  { title: "Jobs", link: "#/jobs", screens: ["jobs"] },
  { title: "Networks", link: "#/networks", screens: ["networks"] },
  { title: "Managers", link: "#/managers", screens: ["managers"] },
  { title: "History", link: "#/history", screens: ["history"] },
];

/** Times such as "5 seconds ago" are renewed this often. */
const TICK_MS = 5_000;

/** The current time, renewed while the page is open. Asks nobody. */
function useNow(): number {
  const [now, setNow] = useState(browserClock.now());
  useEffect(() => browserClock.after(TICK_MS, () => setNow(browserClock.now())), [now]);
  return Math.max(now, browserClock.now());
}

/** Resolves when the page is visible. */
async function untilWatched(): Promise<void> {
  while (document.hidden)
    await new Promise((resolve) =>
      document.addEventListener("visibilitychange", resolve, { once: true }),
    );
}

function Screen({
  known,
  route,
}: {
  readonly known: Followed;
  readonly route: Route;
}): JSX.Element {
  const now = useNow();
  const { swarm, findings = [] } = known;
  if (!swarm) return <p class="quiet">{known.error === undefined ? "Reading the swarm …" : ""}</p>;
  switch (route.screen) {
    case "jobs":
      return <JobsScreen swarm={swarm} now={now} />;
    case "networks":
      return <NetworksScreen swarm={swarm} findings={findings} />;
    case "managers":
      return <ManagersScreen swarm={swarm} />;
    case "history":
      return <HistoryScreen swarm={swarm} changes={known.changes} now={now} />;
    case "stacks":
      return <StacksScreen swarm={swarm} />;
    case "stack":
      return <StackScreen name={route.name} swarm={swarm} findings={findings} />;
    case "service":
      return (
        <ServiceScreen
          key={route.name}
          name={route.name}
          swarm={swarm}
          findings={findings}
          now={now}
        />
      );
    case "terminal":
      return <TerminalScreen key={route.taskId} taskId={route.taskId} swarm={swarm} />;
    case "cluster":
      return <ClusterScreen swarm={swarm} findings={known.findings} />;
  }
}

/** The object whose tasks the screen shows. */
function focusOf(route: Route, { swarm }: Followed): Focus | undefined {
  if (route.screen === "terminal") return { kind: "task", id: route.taskId };
  if (route.screen !== "service") return undefined;
  const service = swarm?.services.find((one) => serviceName(one) === route.name);
  return service && { kind: "service", id: service.ID };
}

/** Follows the swarm while the page is open. */
function useSwarm(route: Route): Followed {
  const [known, setKnown] = useState<Followed>({ changes: 0 });
  const shown = useRef<Focus | undefined>(undefined);
  const refocus = useRef(() => {});
  shown.current = focusOf(route, known);
  useEffect(() => {
    const closing = new AbortController();
    const { signal } = closing;
    const focus = (): Focus | undefined => shown.current;
    const modules = { api: pageApi(signal), clock: browserClock, untilWatched, focus, signal };
    refocus.current = followSwarm(modules, setKnown);
    return () => closing.abort();
  }, []);
  useEffect(() => refocus.current(), [shown.current?.id]);
  return known;
}

function App(): JSX.Element {
  const route = useRoute();
  const known = useSwarm(route);
  useLayoutEffect(() => {
    if (route.screen !== "terminal")
      document.title = "name" in route ? `${route.name} – Skep` : "Skep";
  }, [route]);
  return (
    <>
      <header>
        <strong class="brand">Skep</strong>
        <nav>
          {MENU.map(({ title, link, screens }) => (
            <a
              key={link}
              href={link}
              aria-current={screens.includes(route.screen) ? "page" : undefined}
            >
              {title}
            </a>
          ))}
        </nav>
        <span class={known.error === undefined ? "live" : "live off"}>
          {known.error === undefined ? "live" : "not live"}
        </span>
      </header>
      {known.error !== undefined && (
        <p class="banner" role="alert">
          {known.error}
        </p>
      )}
      <main>
        <Screen known={known} route={route} />
      </main>
    </>
  );
}

render(<App />, document.body);
