import { operationOf } from "../../contract/routes/openapi.ts";
import { splitKey } from "../../contract/routes/route.ts";
import type { Found } from "../router.ts";

const VERBS: Readonly<Record<string, string>> = { GET: "inspect", PUT: "update", DELETE: "remove" };

/** Docker's routes whose paths do not read as an action. */
const IRREGULAR: Readonly<Record<string, string>> = {
  "GET /system/df": "read the node's disk usage",
  "GET /swarm/unlockkey": "read the unlock key",
  "GET /distribution/:image/json": "ask the registry for image",
  "GET /images/:image/get": "save image",
  "GET /containers/:id/top": "list the processes of container",
};

function dockerAction(key: string): string {
  const { method, path } = splitKey(key);
  const [kinds = "", step] = path.split("/").filter((part) => /^\w/.test(part) && part !== "json");
  if (kinds === "swarm") return `${step ?? "inspect"} the swarm`;
  if (!path.includes(":")) return `${step ?? "list"} ${kinds}`;
  const verb = step && method === "GET" ? `read the ${step} of` : (step ?? VERBS[method]);
  return `${verb} ${kinds.slice(0, -1)}`;
}

/** What a request does, for a refusal: `remove service web`. Without a route, only its method and path, `verb`, are known. */
export function actionText(route: Pick<Found, "key" | "params"> | undefined, verb: string): string {
  if (!route) return `send ${verb}`;
  const { key, params } = route;
  const [name] = Object.values(params);
  const own = operationOf(key)?.operationId.replace(/[A-Z]/g, " $&").toLowerCase();
  const action = own ?? IRREGULAR[key] ?? dockerAction(key);
  return name === undefined ? action : `${action} ${own ? `(${name})` : name}`;
}
