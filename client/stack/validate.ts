import { checkQuota } from "../../contract/api/quotas.ts";
import { HTTPS_LABEL } from "../../contract/sites/site-option.ts";
import { Problems } from "../../compose/problems.ts";
import { isSwarmError, SwarmError } from "../../lib/errors.ts";
import type { Limit } from "../../lib/limit.ts";
import { readNetwork } from "../calls/networks.ts";
import type { Work } from "../work.ts";
import { serviceName } from "../../contract/views/swarm.ts";
import { whyNotAbsorbed } from "../../manager/stacks/planner/absorbed.ts";
import {
  claimsOf,
  judgeable,
  namesakeOf,
  type Prepared,
} from "../../manager/stacks/planner/prepared.ts";
import type { Service, ServiceSpec } from "../../contract/api/service-types.ts";
import { send, ifFound } from "../api.ts";
import { planService } from "../calls/services.ts";

type Refuse = (kind: string, name: string, why: string) => void;

function checkClaims({ services, leftOver }: Prepared, refuse: Refuse): void {
  const holders = new Map<string, string>();
  for (const { Spec } of leftOver)
    for (const claim of claimsOf(Spec))
      holders.set(claim, `${Spec.Name}, which is not in the files: prune it`);
  for (const { name, spec } of services)
    for (const claim of new Set(claimsOf(spec))) {
      const holder = holders.get(claim);
      if (holder === undefined) holders.set(claim, name);
      else refuse("service", name, `${claim} is already published by ${holder}`);
    }
}

/** Lists hide the objects of other teams, but their names are taken. */
async function checkNames(
  { api }: Work,
  { stack, present, versions }: Prepared,
  refuse: Refuse,
): Promise<void> {
  for (const kind of ["network", "secret", "config"] as const)
    for (const { name, isExternal } of stack[`${kind}s`]) {
      const { ID = "", name: id = name } = versions.get(`${kind}s/${name}`) ?? {};
      const exists =
        kind === "network" ? present.networks.some(({ Name }) => Name === name) : ID !== "";
      if (isExternal || exists) continue;
      try {
        await send(api, `GET /${kind}s/:id`, { id });
      } catch (error) {
        if (isSwarmError(error, "denied"))
          refuse(
            kind,
            name,
            `the name ${id} is taken by a ${kind} of another owner: choose another name`,
          );
        else if (!isSwarmError(error, "not-found", "invalid", "unavailable")) throw error;
      }
    }
}

async function checkNewNetworks(
  { api }: Work,
  { stack, present }: Prepared,
  refuse: Refuse,
): Promise<void> {
  for (const { name, isExternal, create } of stack.networks) {
    if (isExternal || present.networks.some(({ Name }) => Name === name)) continue;
    try {
      await send(api, "POST /skep/v1/networks/plan", { body: create });
    } catch (error) {
      if (!isSwarmError(error, "denied", "invalid")) throw error;
      refuse("network", name, error.message);
    }
  }
}

const modeOf = ({ Mode }: ServiceSpec): string => Object.keys(Mode ?? {})[0] ?? "Replicated";

/** In Compose mode, a service is a job for as long as another one waits for its end. So an edit elsewhere can change its mode. */
function modeConflict(service: Service, { code, message }: SwarmError): SwarmError {
  const name = serviceName(service);
  const keep = service.Spec.Mode?.ReplicatedJob
    ? " It was deployed as a job. To keep that, write mode: replicated-job under its deploy key."
    : "";
  return new SwarmError(
    code,
    `service ${name}: ${message}, so nothing was deployed.${keep} To change its mode, remove it first: swarm service rm ${name}`,
  );
}

/**
 * Checks everything that can be checked before the first write.
 * @throws SwarmError `invalid` with every error, each with its place in the files
 */
export async function validate(work: Work, prepared: Prepared, limit: Limit): Promise<void> {
  const { api, signal } = work;
  const { stack, versions, services } = prepared;
  const problems = new Problems();
  const refuse: Refuse = (kind, name, why) => {
    const at = stack.places.get(`${kind}/${name}`) ?? { file: stack.name, line: 1, column: 1 };
    problems.error(at, `${kind} ${name}: ${why}`);
  };
  const missing = "it is external, but does not exist";
  for (const kind of ["secret", "config"] as const)
    for (const { name, isExternal } of stack[`${kind}s`])
      if (isExternal && versions.get(`${kind}s/${name}`)?.ID === "") refuse(kind, name, missing);
  for (const { name } of stack.networks.filter(({ isExternal }) => isExternal))
    if (!(await ifFound(readNetwork(api, name)))) refuse("network", name, missing);
  checkClaims(prepared, refuse);
  for (const one of prepared.absorbed) {
    const why = whyNotAbsorbed(one);
    if (why) refuse("service", serviceName(one.service), why);
  }
  const results = await Promise.allSettled(
    services.map(async (one) => {
      if (one.isUntouched) return undefined;
      const body = judgeable(one.spec, prepared);
      return limit.run(() => planService(api, namesakeOf(one, prepared), body, true), signal);
    }),
  );
  const written = new Map(prepared.plan.services.map(({ Name, Written }) => [Name, Written]));
  for (const [at, result] of results.entries()) {
    // The commit reports a service that was removed meanwhile as a conflict.
    if (result.status === "fulfilled" || isSwarmError(result.reason, "not-found")) continue;
    const error: unknown = result.reason;
    if (isSwarmError(error, "denied"))
      throw new SwarmError("denied", `service ${services[at]?.name}: ${error.message}`, {
        details: error.details,
      });
    const changed = services[at];
    if (isSwarmError(error, "unimplemented") && changed?.service)
      if (modeOf(changed.spec) !== modeOf(changed.service.Spec))
        throw modeConflict(changed.service, error);
    // Only these errors are caused by the Compose files.
    if (!isSwarmError(error, "invalid", "exists", "failed-precondition")) throw error;
    const { name = "", spec, service } = services[at] ?? {};
    const isKept =
      !service && spec?.Labels?.[HTTPS_LABEL] && !written.get(name)?.includes(HTTPS_LABEL);
    const key = name.slice(stack.name.length + 1);
    const hint =
      isKept && error.details.reason === "site-unavailable"
        ? `. To deploy it without its site, add --https ${key}=`
        : "";
    refuse("service", name, error.message + hint);
  }
  await checkNames(work, prepared, refuse);
  await checkNewNetworks(work, prepared, refuse);
  problems.throwErrors();
  checkQuota(results.flatMap((one) => (one.status === "fulfilled" && one.value?.Quota) || []));
}
