import { useLayoutEffect, useState } from "preact/hooks";

/** Screens without a name in their address, which is `#/managers` and so on; that of the overview is `#/`. */
const PLAIN = [
  "services",
  "stacks",
  "jobs",
  "sites",
  "nodes",
  "managers",
  "networks",
  "volumes",
  "images",
  "secrets",
  "configs",
  "history",
  "notifications",
  "teams",
] as const;

/** Screens of one object, by the first word of their address, as in `#/services/NAME`. */
const NAMED = { services: "service", stacks: "stack", nodes: "node", deploy: "editor" } as const;

/** The screen that a URL selects. The editor of a new stack has no name, and a shell is at `#/tasks/ID/terminal`. */
export type Route =
  | { readonly screen: "overview" | (typeof PLAIN)[number] }
  | {
      readonly screen: (typeof NAMED)[keyof typeof NAMED];
      readonly name: string;
      readonly showsLog?: true;
      /** The task whose log is shown at first. */
      readonly logTask?: string;
    }
  | { readonly screen: "terminal"; readonly target: string };

export function serviceLink(name: string): string {
  return `#/services/${encodeURIComponent(name)}`;
}

/** The address of a service's page, scrolled to its log or to that of one task. */
export function logLink(name: string, taskId?: string): string {
  return `${serviceLink(name)}/log${taskId ? `/${taskId}` : ""}`;
}

export function stackLink(name: string): string {
  return `#/stacks/${encodeURIComponent(name)}`;
}

/** The address of the editor for a stack's files; without a name, for a new stack. */
export function editorLink(name = ""): string {
  return `#/deploy/${encodeURIComponent(name)}`;
}

/** The address of a node's page. It has the id, because host names need not be unique. */
export function nodeLink(id: string): string {
  return `#/nodes/${encodeURIComponent(id)}`;
}

/** The address of a shell in a task. `target` is a `containerKey`. */
export function terminalLink(target: string): string {
  return `#/tasks/${target}/terminal`;
}

/** Reads the part of an address after `#`; an unknown one is the overview. */
export function routeOf(hash: string): Route {
  const plain = PLAIN.find((screen) => hash === `#/${screen}`);
  if (plain) return { screen: plain };
  const target = /^#\/tasks\/(\w[\w.-]*)\/terminal$/.exec(hash)?.[1];
  if (target !== undefined) return { screen: "terminal", target };
  const [, word, name = "", log, logTask] =
    /^#\/(services|stacks|nodes|deploy)\/([^/]*)(\/log(?:\/(\w+))?)?$/.exec(hash) ?? [];
  if (word === undefined) return { screen: "overview" };
  try {
    return {
      screen: NAMED[word as keyof typeof NAMED],
      name: decodeURIComponent(name),
      ...(log && { showsLog: true as const }),
      ...(logTask && { logTask }),
    };
  } catch {
    return { screen: "overview" };
  }
}

/** The route of the page's address, which links and the browser's buttons change. */
export function useRoute(): Route {
  const [hash, setHash] = useState(location.hash);
  // A later effect would miss links that are followed while the page is first drawn.
  useLayoutEffect(() => {
    const follow = (): void => setHash(location.hash);
    addEventListener("hashchange", follow);
    return () => removeEventListener("hashchange", follow);
  }, []);
  return routeOf(hash);
}
