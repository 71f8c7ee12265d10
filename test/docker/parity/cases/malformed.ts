import { IMAGE } from "../../engine.ts";
import { filtered, get, post, type Step } from "../step.ts";

const STATE = "the state of the node is checked before the types of the fields";
/** Paths that are rejected anyway on a member of a swarm, with the status. */
const REFUSED: Readonly<Record<string, number>> = {
  "/swarm/init": 503,
  "/swarm/join": 503,
  "/swarm/unlock": 409,
};

/** Paths that read a JSON object. */
const READERS = [
  "/services/create",
  "/services/nope/update?version=1",
  "/secrets/create",
  "/secrets/nope/update?version=1",
  "/configs/create",
  "/configs/nope/update?version=1",
  "/networks/create",
  "/volumes/create",
  "/nodes/nope/update?version=1",
  "/swarm/init",
  "/swarm/join",
  "/swarm/update?version=1",
  "/swarm/unlock",
];

/** Bodies that are not a JSON object, or whose fields have a wrong type. */
export const BODIES: readonly Step[] = READERS.flatMap((path) => [
  ...["{", "[]", "5", '"x"', '{"Name": "x"', "\u0000", "nonsense"].map((body) => post(path, body)),
  post(
    path,
    { Labels: [], Name: 5, UnlockKey: 5, ListenAddr: 5 },
    REFUSED[path] === undefined ? {} : { differs: { status: REFUSED[path], why: STATE } },
  ),
]);

const asText = { headers: { "Content-Type": "text/plain" } };

/** Bodies with another content type, or none. */
export const CONTENT_TYPES: readonly Step[] = [
  post("/networks/create", "{}", asText),
  post("/volumes/create", "{}", asText),
  post("/secrets/nope/update?version=1", "{}", asText),
  post("/secrets/create", '{"Name": "a b"}', {
    headers: { "Content-Type": "application/json; charset=utf-8" },
  }),
  post("/secrets/create", '{"Name": "a b"}', { headers: { "Content-Type": "Application/JSON" } }),
  post("/volumes/create", undefined, { compare: "fields" }),
  post("/services/create"),
  // No body is expected here, whatever it is.
  post("/swarm/leave", "{"),
  post("/networks/prune", "nonsense", asText),
];

const LISTS = ["services", "tasks", "nodes", "secrets", "configs", "networks"];
/** Docker has networks of its own on each node. */
const ONLY: Readonly<Record<string, object>> = { networks: { scope: ["swarm"] } };
const FILTERS = [
  { name: null },
  { name: {} },
  { name: [] },
  { name: { x: true } },
  { name: { x: false } },
  { name: { x: 5 } },
  { name: { x: "true" } },
  { name: 5 },
  { name: [5] },
  { NAME: ["x"] },
  { "": ["x"] },
  { id: ["x".repeat(2000)], name: ["x"] },
  { label: ["="] },
  { label: ["a=b=c"] },
  { "label!": ["x"] },
];

/** Filters of every shape on every list. */
export const FILTER_SHAPES: readonly Step[] = [
  // The tasks of removed services are deleted in the background.
  get("/tasks", { until: (tasks: readonly unknown[]) => tasks.length === 0 }),
  ...LISTS.flatMap((list) => [
    ...FILTERS.map((filter) =>
      // Skep's ingress network has IPv6 addresses too.
      filtered(
        `/${list}`,
        { ...ONLY[list], ...filter },
        list === "networks" ? { compare: "fields" } : {},
      ),
    ),
    ...["%7B", "[]", "5", "true", "null", "%7B%7D+x"].map((text) =>
      get(`/${list}?filters=${text}`, { compare: "fields" }),
    ),
    get(`/${list}?filters=%zz`),
    get(`/${list}?filters=%`),
  ]),
  filtered(
    "/nodes",
    { name: ["x"], id: { x: true } },
    {
      differs: { status: 200, why: "both forms of a filter may be mixed" },
    },
  ),
  filtered("/nodes", { role: ["MANAGER"] }),
  filtered("/tasks", { "desired-state": ["RUNNING"] }),
  filtered("/networks", { dangling: ["x"] }),
  filtered("/networks", { dangling: ["yes", "1"] }),
  filtered(
    "/networks",
    { scope: ["x"] },
    { differs: { status: 400, why: "a scope with a typing error would match nothing" } },
  ),
  filtered(
    "/events?since=1&until=2",
    { bogus: ["x"] },
    {
      differs: { status: 400, why: "a filter with a typing error would show everything" },
    },
  ),
  get("/events?since=2&until=1"),
  get("/events?since=1&until=2&filters=%7B"),
];

const SINGLE = ["services", "tasks", "nodes", "secrets", "configs", "networks", "volumes"];

/** Long and odd names, wrong methods and odd paths. */
export const NAMES: readonly Step[] = [
  ...SINGLE.flatMap((kind) => [
    ...["n".repeat(2000), "n%20x", "*", "n:x", "%C3%A9", "n%00"].map((id) => get(`/${kind}/${id}`)),
    ...["PUT", "PATCH"].map((method) => ({ method, path: `/${kind}` })),
    { method: "DELETE", path: `/${kind}` },
    { method: "OPTIONS", path: `/${kind}` },
    { method: "HEAD", path: `/${kind}` },
  ]),
  ...["/swarm/init", "/swarm/join", "/services/create"].map((path) => ({ method: "PUT", path })),
  get("/networks/", { compare: "fields" }),
  get("/services/"),
  ...["x".repeat(2000), "a\nb", "a\u0000b", "\u00E9"].flatMap((Name) => [
    post("/secrets/create", { Name, Data: "eA==" }),
    post("/configs/create", { Name, Data: "eA==" }),
    post("/services/create", { Name, TaskTemplate: { ContainerSpec: { Image: IMAGE } } }),
  ]),
];

const update = (kind: string, version: string): Step =>
  post(`/${kind}/update?version=${version}`, {
    Role: "manager",
    Availability: "active",
    TaskTemplate: { ContainerSpec: { Image: IMAGE } },
  });

/** Object versions that are not numbers, and flags that are not booleans. */
export const QUERIES: readonly Step[] = [
  ...["services/nope", "nodes/nope", "secrets/nope", "configs/nope", "swarm"].flatMap((kind) =>
    ["", "-1", "1e3", "0x1", "%201", "99999999999999999999"].map((version) =>
      update(kind, version),
    ),
  ),
  ...["rotateWorkerToken", "rotateManagerToken", "rotateManagerUnlockKey"].map((flag) =>
    post(`/swarm/update?version=1&${flag}=maybe`, {}),
  ),
  get("/networks/ingress?verbose=maybe"),
  get("/services/nope?insertDefaults=maybe"),
  get("/services/nope/logs?stdout=maybe"),
  get("/services/nope/logs?stdout=1&since=x"),
  get("/networks?x=%zz"),
  post("/networks/prune?filters=%7B%22until%22%3A%5B%221h%22%2C%222h%22%5D%7D"),
  post("/networks/prune?filters=%7B%22bogus%22%3A%5B%22x%22%5D%7D"),
];
