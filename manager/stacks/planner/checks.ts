/** The errors of a deployment that the planner sees, and what explains the leader's refusals. */
import { PREDEFINED_NETWORKS } from "../../../contract/api/host-access.ts";
import type { Labels } from "../../../contract/api/base-types.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { isEncrypted } from "../../../contract/overlay-encryption.ts";
import { HTTPS_LABEL, sitesIn } from "../../../contract/sites/site-option.ts";
import type { StackRefusal } from "../../../contract/stack-changes.ts";
import { containerSpecs } from "../../../contract/views/containers.ts";
import { serviceName } from "../../../contract/views/swarm.ts";
import { whyNotConverted } from "./sidecar-conversions.ts";
import type { Prepared } from "./prepared.ts";
import type { Checks } from "./refusals.ts";

/**
 * The resources that only one service can have: ingress ports and sites (domains that the proxy serves). Each maps to
 * the error details that name its field.
 */
function claimsOf(spec: ServiceSpec): ReadonlyMap<string, StackRefusal["Details"]> {
  const ports = (spec.EndpointSpec?.Ports ?? []).flatMap(
    ({ PublishedPort, Protocol = "tcp", PublishMode }) =>
      PublishedPort && PublishMode !== "host"
        ? [
            [
              `port ${PublishedPort}/${Protocol}`,
              { field: "EndpointSpec.Ports", value: String(PublishedPort) },
            ] as const,
          ]
        : [],
  );
  return new Map<string, StackRefusal["Details"]>([
    ...ports,
    ...sitesIn(spec).map((site) => [`the site ${site}`, { field: HTTPS_LABEL }] as const),
  ]);
}

const modeOf = ({ Mode }: ServiceSpec): string => Object.keys(Mode ?? {})[0] ?? "Replicated";

export function checksOf(prepared: Prepared): Checks {
  const { stack, snapshot, versions, services, leftOver, convertedToSidecar, plan } = prepared;
  const refusals: StackRefusal[] = [];
  const refuse = (
    Kind: StackRefusal["Kind"],
    Name: string,
    Message: string,
    Details: StackRefusal["Details"] = {},
  ): void => void refusals.push({ Kind, Name, Code: "invalid", Message, Details });
  const networks = new Set([...PREDEFINED_NETWORKS, ...[...snapshot.NetworkNames].flat()]);
  for (const kind of ["secret", "config", "network"] as const)
    for (const { name, isExternal } of stack[`${kind}s`]) {
      const exists =
        kind === "network" ? networks.has(name) : versions.get(`${kind}s/${name}`)?.ID !== "";
      if (isExternal && !exists) refuse(kind, name, "it is external, but does not exist");
    }
  const open = new Set(snapshot.Networks.flatMap(({ Name, Internal }) => (Internal ? [] : Name)));
  for (const { name, create } of stack.networks)
    if (create["Internal"] && open.has(name))
      refuse(
        "network",
        name,
        "it exists and is not internal, which cannot be changed: give it another name in the file, or remove internal",
      );
  const plain = new Set(
    snapshot.Networks.flatMap(({ Name, Options }) => (isEncrypted(Options ?? {}) ? [] : Name)),
  );
  for (const { name, create } of stack.networks)
    if (
      snapshot.AllowsPlain &&
      isEncrypted(create["Options"] as Labels | undefined) &&
      plain.has(name)
    )
      refuse(
        "network",
        name,
        "it exists and is not encrypted, which cannot be changed: give it another name in the file, or remove encrypted",
      );
  const missing = new Set<string | undefined>(refusals.map(({ Name }) => Name));
  const lacks = (spec: ServiceSpec): boolean =>
    [
      ...(spec.TaskTemplate.Networks ?? []).map(({ Target }) => Target),
      ...containerSpecs(spec).flatMap(({ Secrets = [], Configs = [] }) => [
        ...Secrets.map(({ SecretName }) => SecretName),
        ...Configs.map(({ ConfigName }) => ConfigName),
      ]),
    ].some((name) => missing.has(name));
  const affected = new Set(services.flatMap(({ name, spec }) => (lacks(spec) ? name : [])));
  const holders = new Map<string, string>();
  for (const { Spec } of leftOver)
    for (const claim of claimsOf(Spec).keys())
      holders.set(claim, `${Spec.Name}, which is not in the files: prune it`);
  for (const { name, spec } of services)
    for (const [claim, details] of claimsOf(spec)) {
      const holder = holders.get(claim);
      holders.set(claim, holder ?? name);
      if (holder === undefined) continue;
      refuse("service", name, `${claim} is already published by ${holder}`, details);
      affected.add(name).add(holder);
    }
  for (const one of convertedToSidecar) {
    const why = whyNotConverted(one);
    if (why) refuse("service", serviceName(one.service), why);
  }
  const written = new Map(plan.services.map(({ Name, Written }) => [Name, Written]));
  const changedModes = services.flatMap(({ name, spec, service }) =>
    service && modeOf(spec) !== modeOf(service.Spec)
      ? [[name, Boolean(service.Spec.Mode?.ReplicatedJob)] as const]
      : [],
  );
  const keptSites = services.flatMap(({ name, spec, service }) =>
    !service && spec.Labels?.[HTTPS_LABEL] && !written.get(name)?.includes(HTTPS_LABEL) ? name : [],
  );
  return {
    stack: stack.name,
    places: stack.places,
    refusals,
    affected,
    changedModes: new Map(changedModes),
    keptSites: new Set(keptSites),
  };
}
