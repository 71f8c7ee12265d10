import { render, type JSX } from "preact";
import { useEffect, useLayoutEffect, useMemo, useState } from "preact/hooks";
import type { Action } from "./actions/action.ts";
import { browserClock } from "./browser-clock.ts";
import { useContact } from "./contact.ts";
import { PageContext, type Page } from "./page-context.ts";
import { useRoute } from "./route.ts";
import { Header, Menu, Outdated } from "./screens/frame.tsx";
import { LoginGate } from "./screens/login.tsx";
import { Screen } from "./screens/screen.tsx";
import { Search } from "./screens/search.tsx";
import { ActionDialog } from "./ui/action-dialog.tsx";
import { useAnswer } from "./use-answer.ts";
import { useKey } from "./use-key.ts";
import { useSwarm } from "./use-swarm.ts";

/** How long the notice of a finished action is shown. */
const NOTICE_MS = 5_000;

function App(): JSX.Element {
  const route = useRoute();
  const [action, begin] = useState<Action>();
  const [isSearching, setSearching] = useState(false);
  const [notice, setNotice] = useState("");
  const [done, setDone] = useState(0);
  const contact = useContact();
  const known = useSwarm(route, done, contact);
  const isLive = known.error === undefined;
  const renewal = `${contact.revision} ${known.error}`;
  const { value: caller } = useAnswer("GET /skep/v1/whoami", {}, `${route.screen} ${renewal}`);
  const { value: info } = useAnswer("GET /info", {}, renewal);
  const may: Page["may"] = (needs) => caller?.Allowed.includes(needs) ?? false;
  const page = useMemo<Page>(
    () => ({ caller, may, begin, done, contact, isLive }),
    [JSON.stringify(caller), done, contact, isLive],
  );
  useKey("/", () => setSearching(true));
  useEffect(() => browserClock.after(NOTICE_MS, () => setNotice("")), [done]);
  useLayoutEffect(() => {
    const name = "name" in route && route.screen !== "node" ? route.name : "";
    if (route.screen !== "terminal") document.title = name === "" ? "Skep" : `${name} – Skep`;
  }, [route]);
  const finish = ({ title, leadsTo, beginsRollout }: Action): void => {
    setDone(done + 1);
    setNotice(`${title}: ${beginsRollout ? "begun" : "done"}`);
    if (leadsTo !== undefined) location.hash = leadsTo;
  };
  return (
    <PageContext.Provider value={page}>
      <Header info={info} isBehind={known.isBehind} onSearch={() => setSearching(true)} />
      <Menu screen={route.screen} />
      <main class={isLive && !known.isBehind ? "" : "outdated"}>
        {!isLive && <Outdated known={known} info={info} />}
        <Screen known={known} route={route} />
        <p class="notice" role="status">
          {notice}
        </p>
      </main>
      {isSearching && known.swarm && (
        <Search swarm={known.swarm} onClose={() => setSearching(false)} />
      )}
      {action && (
        <ActionDialog
          action={action}
          onDone={() => finish(action)}
          onClose={() => begin(undefined)}
        />
      )}
    </PageContext.Provider>
  );
}

render(
  <LoginGate>
    <App />
  </LoginGate>,
  document.body,
);
