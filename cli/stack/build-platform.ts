/** Chooses the platform of images whose services name none. */
import { send, type Api } from "../../client/api.ts";
import { onCode } from "../../lib/errors.ts";
import { architectureOf } from "../../lib/architecture.ts";

/** Without a variant, `arm` means version 7. */
const VARIANTS: Readonly<Record<string, string>> = { armv5tel: "/v5", armv6l: "/v6" };

/**
 * The platform of the user's engine if an active node has it, or else that of most of them. Undefined if no node tells.
 * @param own the architecture of the user's engine
 */
export async function nodesPlatform(
  api: Api,
  own: string | undefined,
): Promise<{ readonly platform: string; readonly isForeign: boolean } | undefined> {
  const nodes = await send(api, "GET /nodes").catch(onCode([], "denied"));
  const kinds = nodes
    .filter(({ Spec, Status }) => Spec.Availability === "active" && Status.State === "ready")
    .toSorted((a, b) => a.ID.localeCompare(b.ID))
    .flatMap(({ Description }) => Description.Platform?.Architecture || []);
  const countOf = (kind: string): number => kinds.filter((one) => one === kind).length;
  const native = kinds.find((kind) => architectureOf(kind) === own);
  const kind = native ?? kinds.toSorted((a, b) => countOf(b) - countOf(a))[0];
  if (kind === undefined) return undefined;
  const platform = `linux/${architectureOf(kind)}${VARIANTS[kind] ?? ""}`;
  return { platform, isForeign: Boolean(own) && native === undefined };
}
