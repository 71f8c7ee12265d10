/** Removes a service of a stack without leaving a path open that inherits its protection. */
import { STACK_LABEL } from "../../contract/api/labels.ts";
import type { Service } from "../../contract/api/service-types.ts";
import { hasReason } from "../../lib/errors.ts";
import { send, type Requests } from "../api.ts";
import { readService } from "../calls/services.ts";

async function removeAtOnce(api: Requests, services: readonly Service[]): Promise<void> {
  const name = services[0]?.Spec.Labels?.[STACK_LABEL] ?? "";
  const { Record: record } = await send(api, "GET /skep/v1/stacks/:name", { name });
  const now = await Promise.all(services.map(({ ID }) => readService(api, ID)));
  const Writes = now.map(
    ({ ID, Version }) => ({ Action: "remove", ID, Version: Version.Index }) as const,
  );
  const body = { Version: record?.Version ?? 0, Writes };
  await send(api, "POST /skep/v1/stacks/:name/commit", { name, body });
}

/**
 * Removes `service`, and those of `left` whose sites inherit a protection from it. They go in one transaction, because two may
 * each protect a path of the other. Takes all of them out of `left`, and returns the others.
 */
export async function removeWithPaths(
  api: Requests,
  service: Service,
  left: Set<Service>,
): Promise<readonly Service[]> {
  const others: Service[] = [];
  left.delete(service);
  for (;;)
    try {
      if (others.length === 0) await send(api, "DELETE /services/:id", { id: service.ID });
      else await removeAtOnce(api, [service, ...others]);
      return others;
    } catch (error) {
      const name = hasReason(error, "site-protects") ? error.details["name"] : "";
      const below = [...left].find((one) => one.Spec.Name === name);
      if (!below) throw error;
      left.delete(below);
      others.push(below);
    }
}
