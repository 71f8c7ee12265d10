import { shortId } from "../../lib/ids.ts";
import { isSwarmError, SwarmError } from "../../lib/errors.ts";
import type { Call, Api } from "../api.ts";

/** Limit for the number of objects that a message names. */
const MATCHES_MAX = 10;

/** The filters of each list. */
const FILTERS: Readonly<Record<string, string>> = {
  "/configs": "id, label, name",
  "/networks": "dangling, driver, id, label, name, scope, type",
  "/nodes": "id, label, membership, name, node.label, role",
  "/secrets": "id, label, name",
  "/services": "id, label, mode, name, runtime",
  "/tasks": "desired-state, id, label, name, node, runtime, service",
};

interface Listed {
  readonly ID?: string;
  readonly Id?: string;
  readonly Name?: string;
  readonly Spec?: { readonly Name?: string };
  readonly Description?: { readonly Hostname?: string };
}

/** `web (k2j3h4k5j6h7)`. A task has no unique name, so it is shown by its ID. */
function labelOf(object: Listed): string {
  const id = shortId(object.ID ?? object.Id ?? "");
  const name = object.Spec?.Name || object.Description?.Hostname || object.Name;
  return name ? `${name} (${id})` : id;
}

/**
 * Adds to an error of the engine what helps to correct the request: the objects that an ambiguous name matches, or
 * the filters that exist. The error's own words stay those that docker's clients print.
 */
export async function explained(error: unknown, call: Call, api: Api): Promise<unknown> {
  if (!isSwarmError(error, "invalid")) return error;
  const more = (text: string): SwarmError =>
    new SwarmError(error.code, `${error.message}: ${text}`, { cause: error });
  const filters = FILTERS[call.path];
  if (filters && /^invalid filter '[^']*'$/.test(error.message)) return more(`use ${filters}`);
  const [, kind, ref = ""] =
    /^(\w+) (.+) is ambiguous \(\d+ matches found\)$/.exec(error.message) ?? [];
  if (!kind) return error;
  try {
    const all = await api.request<Listed[]>({ method: "GET", path: `/${kind}s` });
    const named = all.filter((one) => labelOf(one).startsWith(`${ref} (`));
    const found =
      named.length > 0 ? named : all.filter((one) => (one.ID ?? one.Id)?.startsWith(ref));
    const labels = found.slice(0, MATCHES_MAX).map(labelOf).join(", ");
    return labels === "" ? error : more(`${labels}${found.length > MATCHES_MAX ? " …" : ""}`);
  } catch {
    return error;
  }
}
