import { ifFound, send, type Api } from "../../client/api.ts";
import { invalid, type SwarmError } from "../../lib/errors.ts";
import { STACK_LABEL } from "../../contract/api/labels.ts";

/** Whether a stack of that name has services, or has had some. */
export async function isProject(api: Api, name: string): Promise<boolean> {
  const filters = { label: [`${STACK_LABEL}=${name}`] };
  const services = await send(api, "GET /services", { query: { filters } });
  if (services.some(({ Spec }) => Spec.Labels?.[STACK_LABEL] === name)) return true;
  const records = await ifFound(send(api, "GET /skep/v1/stacks"));
  return records?.some(({ Name }) => Name === name) ?? false;
}

/** @param service the spelling that means only the service */
export function serviceOrProject(name: string, service: string): SwarmError {
  return invalid(
    `${name} is both a service and a project. Nothing was changed. Write ${service} or project/${name}`,
    { details: { reason: "ambiguous-name", name } },
  );
}
