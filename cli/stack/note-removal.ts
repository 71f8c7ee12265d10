import { localVolumes } from "../../contract/views/volumes.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { Context } from "../context.ts";
import { isBackedUp } from "../../contract/views/backups.ts";
import { serviceName } from "../../contract/views/swarm.ts";
import { isInComposeMode } from "../../contract/views/mode.ts";
import { sitesIn } from "../../contract/sites/site-option.ts";

/**
 * After a stack's services are removed, says that its volumes stay, and which backups and sites pause until the next
 * deployment.
 */
export function noteRemoval(
  stack: string,
  services: readonly Service[],
  { hasVolumes }: { readonly hasVolumes: boolean },
  { err }: Context,
): void {
  const specs = services.map(({ Spec }) => Spec);
  if (hasVolumes && specs.some((spec) => localVolumes(spec).length > 0))
    err.write(`The volumes of stack ${stack} stay. "swarm volume ls" lists them\n`);
  const remembered = specs.filter(isInComposeMode);
  const saved = services
    .filter((one) => isInComposeMode(one.Spec) && isBackedUp(one))
    .map(serviceName);
  if (saved.length > 0)
    err.write(`Until the next swarm up, no backups are made of ${saved.join(", ")}\n`);
  const sites = remembered.flatMap(sitesIn);
  if (sites.length > 0)
    err.write(`Until the next swarm up, nothing is served at ${sites.join(", ")}\n`);
}
