import { useEffect, useRef, useState } from "preact/hooks";
import { followSwarm, type Followed } from "../client/follow/follow.ts";
import type { Focus } from "../client/follow/large-swarm.ts";
import { serviceName } from "../contract/views/swarm.ts";
import { taskIdOf } from "../contract/api/extra-containers.ts";
import { ENDED, pageApi } from "./api.ts";
import { browserClock } from "./browser-clock.ts";
import type { Contact } from "./contact.ts";
import type { Route } from "./route.ts";

/** Resolves when the page is visible. */
async function untilWatched(): Promise<void> {
  while (document.hidden)
    await new Promise((resolve) =>
      document.addEventListener("visibilitychange", resolve, { once: true }),
    );
}

/** The object whose tasks the screen shows. */
function focusOf(route: Route, { swarm }: Followed): Focus | undefined {
  if (route.screen === "terminal") return { kind: "task", id: taskIdOf(route.target) };
  if (route.screen === "node") return { kind: "node", id: route.name };
  if (route.screen !== "service") return undefined;
  const service = swarm?.services.find((one) => serviceName(one) === route.name);
  return service && { kind: "service", id: service.ID };
}

/**
 * Follows the swarm while the server answers. It is read again when the object whose tasks are shown changes, or when
 * `done` does, which counts the user's completed actions.
 */
export function useSwarm(route: Route, done: number, { lostAt, revision }: Contact): Followed {
  const [known, setKnown] = useState<Followed>({ changes: 0 });
  const shown = useRef<Focus | undefined>(undefined);
  const renew = useRef(() => {});
  shown.current = focusOf(route, known);
  useEffect(() => {
    if (lostAt !== undefined) return setKnown((before) => ({ ...before, error: ENDED }));
    const closing = new AbortController();
    const { signal } = closing;
    const focus = (): Focus | undefined => shown.current;
    const modules = { api: pageApi(signal), clock: browserClock, untilWatched, focus, signal };
    renew.current = followSwarm(modules, (next) => {
      // The earlier lists stay on the screen, with their error, until new ones have come.
      setKnown((before) => (next.swarm ? next : { ...before, error: next.error ?? before.error }));
    });
    return () => closing.abort();
  }, [lostAt, revision]);
  // Also read again on entering a stack's screen: the editor goes there after a deployment, and not every user gets
  // events about that deployment.
  useEffect(() => renew.current(), [shown.current?.id, done, route.screen === "stack"]);
  return known;
}
