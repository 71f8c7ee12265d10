/** By path and filter: a value that selects some of the objects in `requests.test.ts`, and their names. */
export const FILTER_EFFECTS: Readonly<
  Record<string, Readonly<Record<string, readonly [value: string, names: string]>>>
> = {
  "/nodes": {
    id: ["www", "worker"],
    label: ["nobody", ""],
    membership: ["pending", ""],
    name: ["other", ""],
    "node.label": ["zone=a", "worker"],
    role: ["manager", "manager"],
  },
  "/services": {
    id: ["ID", "a"],
    label: ["of=a", "a"],
    mode: ["global", "b"],
    name: ["b", "b"],
    runtime: ["process", "b"],
  },
  "/tasks": {
    "desired-state": ["shutdown", ""],
    id: ["ID", "a"],
    label: ["of=a", "a"],
    name: ["a.1", "a"],
    node: ["NODE", "b"],
    service: ["a", "a"],
    runtime: ["container", "a"],
  },
  "/secrets": { id: ["ID", "a"], label: ["of=a", "a"], name: ["b", "b"], names: ["b", "b"] },
  "/configs": { id: ["ID", "a"], label: ["of=a", "a"], name: ["b", "b"] },
  "/networks": {
    dangling: ["true", "b"],
    driver: ["macvlan", "b"],
    id: ["ID", "a"],
    label: ["of=a", "a"],
    name: ["gres", "ingress"],
    scope: ["local", ""],
    type: ["builtin", ""],
  },
  "/volumes": {
    dangling: ["true", ""],
    driver: ["csi-b", "b"],
    label: ["of=a", "a"],
    name: ["b", "b"],
  },
};
