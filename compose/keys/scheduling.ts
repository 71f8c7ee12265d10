import { withTask } from "../../contract/api/extra-containers.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import { RESTART_CONDITIONS } from "../deploy.ts";
import type { Section } from "../section.ts";
import { warnOverruled } from "./edit.ts";

/** Maps architecture names in images to the names that nodes report. */
const ARCHITECTURES = new Map([
  ["amd64", "x86_64"],
  ["x86-64", "x86_64"],
  ["arm64", "aarch64"],
  ["arm", "armv7l"],
  ["arm/v6", "armv6l"],
  ["arm/v5", "armv5tel"],
  ["386", "i686"],
  ["loong64", "loongarch64"],
]);

/** `platform`, as constraints: a node runs images of its own platform. */
export function withPlatform(spec: ServiceSpec, service: Section): ServiceSpec {
  const text = service.text("platform")?.toLowerCase();
  if (!text) return spec;
  const [, os = "linux", name, variant] = /^(?:(linux|windows)(?:\/|$))?([\w-]+)?(\/v\d+)?$/.exec(
    text,
  ) ?? [undefined, ""];
  if (os === "") {
    service.error("platform", `"${text}" is not a platform such as linux/amd64`);
    return spec;
  }
  const architecture =
    name && (ARCHITECTURES.get(name + (variant ?? "")) ?? ARCHITECTURES.get(name) ?? name);
  const { Placement: placement } = spec.TaskTemplate;
  const known = placement?.Constraints ?? [];
  const added = Object.entries({ os, arch: architecture }).flatMap(([field, value]) => {
    const attribute = `node.platform.${field}`;
    const own = known
      .map((one) => one.replaceAll(" ", "").toLowerCase())
      .filter((one) => one.startsWith(attribute));
    if (!value) return [];
    if (own.length === 0) return `${attribute}==${value}`;
    if (!own.includes(`${attribute}==${value}`))
      warnOverruled(service, "platform", `the constraint on ${attribute}`);
    return [];
  });
  return withTask(spec, { Placement: { ...placement, Constraints: [...known, ...added] } });
}

export function withScale(spec: ServiceSpec, service: Section): ServiceSpec {
  const scale = service.count("scale");
  if (scale === undefined) return spec;
  const { Replicated: replicated } = spec.Mode ?? {};
  if (!replicated) warnOverruled(service, "scale", "deploy.mode");
  else if (replicated.Replicas === undefined)
    return { ...spec, Mode: { Replicated: { Replicas: scale } } };
  else if (replicated.Replicas !== scale) warnOverruled(service, "scale", "deploy.replicas");
  return spec;
}

/** `restart: "no"`, which `docker stack` reads as the default: to restart always. */
export function withRestart(spec: ServiceSpec, service: Section): ServiceSpec {
  const [name = ""] = (service.text("restart") ?? "").split(":");
  const Condition = new Map(Object.entries(RESTART_CONDITIONS)).get(name);
  const { RestartPolicy: policy } = spec.TaskTemplate;
  if (Condition === undefined) return spec;
  if (!policy) return withTask(spec, { RestartPolicy: { Condition } });
  if ((policy.Condition ?? "any") !== Condition)
    warnOverruled(service, "restart", "deploy.restart_policy");
  return spec;
}
