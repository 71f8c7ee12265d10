/**
 * The `swarm` command and the client library before 0.6.0 find a stack's kept files and its previous release in two configs. So
 * that their `stack cat` and `stack rollback` work on a stack with a record, their lists of its configs have both as views.
 * They replace them by real configs, which then take precedence until the next deployment (client/stack/record.ts).
 */
import { STACK_FILES_LABEL, STACK_LABEL } from "../../contract/api/labels.ts";
import { labelOf } from "../../model/owner.ts";
import { make } from "../../proto/codec.ts";
import type { Config, ListFilter } from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";

/** No ID or name of a real config has a colon. */
const VIEW_PREFIX = "view:";

/** Those clients send no `User-Agent`, unlike later ones, Docker's and browsers. */
function isOlderClient({ headers }: ApiRequest): boolean {
  return !headers["user-agent"];
}

/** Whether the request removes a view. That does nothing, so it needs no right either. */
export function removesView(request: ApiRequest): boolean {
  return (
    request.verb.startsWith("DELETE /configs/") &&
    Boolean(request.params["id"]?.startsWith(VIEW_PREFIX))
  );
}

/** The views for a list of one stack's configs, of which `found` are the real ones. */
export async function viewsFor(
  request: ApiRequest,
  { labels, names }: Pick<ListFilter, "labels" | "names">,
  found: readonly Config[],
): Promise<readonly Config[]> {
  const { control, person, consistency, call } = request;
  const name = labels
    .find((one) => one.startsWith(`${STACK_LABEL}=`))
    ?.slice(STACK_LABEL.length + 1);
  if (!name || names.length > 0 || !isOlderClient(request)) return [];
  const [stack] = (await control().listStacks({ name, label: person.label, consistency }, call))
    .stacks;
  if (!stack?.spec) return [];
  // They would take a removed stack for one that still has objects.
  const filter = make("ListFilter", { labels: [`${STACK_LABEL}=${name}`] });
  const { services } = await control().listServices({ filter, page: null, consistency }, call);
  if (services.length === 0) return [];
  const { meta, spec, releases, previousWriter } = stack;
  const number = String(releases.at(-1)?.number ?? 1);
  const kinds = found.map((config) => labelOf(config.spec, STACK_FILES_LABEL)).filter(Boolean);
  const view = (part: string, value: string, text: string, createdAtMs = 0): Config => {
    const own = { ...spec.annotations?.labels, [STACK_FILES_LABEL]: value };
    const annotations = { name: `${name}.${part}.${number}`, labels: own };
    return make("Config", {
      id: VIEW_PREFIX + annotations.name,
      meta: meta && { ...meta, createdAtMs },
      spec: make("ConfigSpec", { annotations, data: Buffer.from(text) }),
    });
  };
  const hasFiles = spec.files !== "" && kinds.every((kind) => kind === "previous");
  const hasPrevious = spec.previous !== "" && !kinds.includes("previous");
  return [
    ...(hasFiles ? [view("compose", number, spec.files, meta?.updatedAtMs)] : []),
    ...(hasPrevious ? [view("previous", "previous", spec.previous, previousWriter?.timeMs)] : []),
  ];
}
