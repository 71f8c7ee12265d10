import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { Followed } from "../../client/follow/follow.ts";
import { browserClock } from "../browser-clock.ts";
import { MENU } from "../menu.ts";
import { usePage } from "../page-context.ts";
import type { Route } from "../route.ts";
import { Title } from "../ui/layout.tsx";
import { onDemand } from "../ui/on-demand.tsx";
import { OverviewScreen } from "./overview.tsx";
import { ServiceScreen } from "./service.tsx";
import { ServicesScreen } from "./services.tsx";
import { StackScreen, StacksScreen } from "./stacks.tsx";
import { TeamsScreen } from "./teams.tsx";
import { SitesScreen } from "./sites.tsx";

const HistoryScreen = onDemand(async () => (await import("./on-demand.ts")).HistoryScreen);
const ImagesScreen = onDemand(async () => (await import("./on-demand.ts")).ImagesScreen);
const JobsScreen = onDemand(async () => (await import("./on-demand.ts")).JobsScreen);
const ManagersScreen = onDemand(async () => (await import("./on-demand.ts")).ManagersScreen);
const NetworksScreen = onDemand(async () => (await import("./on-demand.ts")).NetworksScreen);
const NodeScreen = onDemand(async () => (await import("./on-demand.ts")).NodeScreen);
const NodesScreen = onDemand(async () => (await import("./on-demand.ts")).NodesScreen);
const NotificationsScreen = onDemand(
  async () => (await import("./on-demand.ts")).NotificationsScreen,
);
const ObjectsScreen = onDemand(async () => (await import("./on-demand.ts")).ObjectsScreen);
const StackEditorScreen = onDemand(async () => (await import("./on-demand.ts")).StackEditorScreen);
const TerminalScreen = onDemand(async () => (await import("./on-demand.ts")).TerminalScreen);
const VolumesScreen = onDemand(async () => (await import("./on-demand.ts")).VolumesScreen);

/** Times such as "5 seconds ago" are renewed this often. */
const TICK_MS = 5_000;

/** The current time, updated while the page is open. Sends no requests. */
function useNow(): number {
  const [now, setNow] = useState(browserClock.now());
  useEffect(() => browserClock.after(TICK_MS, () => setNow(browserClock.now())), [now]);
  return Math.max(now, browserClock.now());
}

export function Screen({ known, route }: { known: Followed; route: Route }): JSX.Element {
  const now = useNow();
  const { caller, may } = usePage();
  const item = MENU.flat().find(({ screens }) => screens.includes(route.screen));
  const needs = route.screen === "editor" ? "POST /skep/v1/stacks/:name" : item?.needs;
  if (caller && needs && !may(needs))
    return (
      <Title
        text="Your role does not allow this screen"
        about={<a href="#/">Go to the overview</a>}
      />
    );
  const { swarm, findings = [], changes } = known;
  if (!swarm) return <p class="empty">{known.error === undefined ? "Reading the swarm …" : ""}</p>;
  const view = { swarm, findings, changes, now };
  switch (route.screen) {
    case "overview":
      return <OverviewScreen {...view} known={known} />;
    case "services":
      return <ServicesScreen {...view} />;
    case "service":
      return (
        <ServiceScreen
          key={route.name}
          name={route.name}
          showsLog={route.showsLog === true}
          logTask={route.logTask}
          {...view}
        />
      );
    case "stacks":
      return <StacksScreen known={known} {...view} />;
    case "stack":
      return <StackScreen key={route.name} name={route.name} known={known} {...view} />;
    case "editor":
      return <StackEditorScreen key={route.name} name={route.name} swarm={swarm} />;
    case "jobs":
      return <JobsScreen {...view} />;
    case "sites":
      return <SitesScreen {...view} />;
    case "nodes":
      return <NodesScreen {...view} />;
    case "node":
      return <NodeScreen key={route.name} id={route.name} {...view} />;
    case "managers":
      return <ManagersScreen {...view} />;
    case "networks":
      return <NetworksScreen {...view} />;
    case "volumes":
      return <VolumesScreen {...view} />;
    case "images":
      return <ImagesScreen {...view} />;
    case "secrets":
      return <ObjectsScreen key="secret" kind="secret" {...view} />;
    case "configs":
      return <ObjectsScreen key="config" kind="config" {...view} />;
    case "history":
      return <HistoryScreen {...view} />;
    case "notifications":
      return <NotificationsScreen {...view} />;
    case "teams":
      return <TeamsScreen {...view} />;
    case "terminal":
      return <TerminalScreen key={route.target} target={route.target} swarm={swarm} />;
  }
}
