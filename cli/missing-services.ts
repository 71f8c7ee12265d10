/**
 * Suggests `shop_web` after a command has failed to find `web`, the service's name in its Compose file, outside the project's folder.
 * If it has failed to find `shop_web`, that project may be down.
 */
import { catching, send, type Api } from "../client/api.ts";
import { STACK_LABEL } from "../contract/api/labels.ts";
import { hasReason, onCode } from "../lib/errors.ts";
import type { Context } from "./context.ts";

/** The names that may have made a command fail, each with the client that has sent it. */
export type MissingServices = Map<string, Api>;

/**
 * A context whose clients add to `missing`. They look up no suggestions yet, because many commands go on without the
 * service.
 */
export function notingMissing(context: Context, missing: MissingServices): Context {
  const connect: Context["connect"] = async (...args) => {
    const api = await context.connect(...args);
    const note = (error: unknown): never => {
      if (hasReason(error, "no-such-object") && error.details["kind"] === "service")
        missing.set(error.details["name"] ?? "", api);
      throw error;
    };
    const upgrade: Api["upgrade"] = (call) => {
      // An operation, such as a backup, reports its errors later and without a machine-readable reason. So note its
      // service in any case.
      const [, name] = /^\/skep\/v1\/services\/([^/]+)/.exec(call.path) ?? [];
      if (name) missing.set(name, api);
      return api.upgrade(call);
    };
    return { ...catching(api, note), upgrade };
  };
  return { ...context, connect };
}

export async function suggestServices(missing: MissingServices, { err }: Context): Promise<void> {
  const [api] = missing.values();
  if (!api) return;
  const { listServices } = await import("../client/calls/services.ts");
  const services = await listServices(api, {}, false).catch(onCode(undefined));
  if (!services) return;
  const specs = services.map(({ Spec }) => Spec);
  for (const name of missing.keys()) {
    if (specs.some(({ Name }) => Name === name)) continue;
    const meant = specs.filter(({ Name, Labels }) => Name === `${Labels?.[STACK_LABEL]}_${name}`);
    if (meant.length > 0)
      err.write(`Did you mean ${meant.map(({ Name }) => Name).join(" or ")}?\n`);
  }
  const running = new Set(specs.map(({ Labels }) => Labels?.[STACK_LABEL]));
  const records = await send(api, "GET /skep/v1/stacks").catch(onCode([]));
  for (const { Name, IsCompose, Services = [] } of records)
    if (IsCompose && !running.has(Name) && Services.some((one) => missing.has(one.Name)))
      err.write(`Project ${Name} was taken down. First run swarm up in its folder.\n`);
}
