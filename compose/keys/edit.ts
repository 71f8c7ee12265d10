import { entriesOf } from "../../contract/api/host-access.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import type { Section } from "../section.ts";
import type { ServiceContext } from "../service-context.ts";
import { deployCommand } from "../../contract/deploy-command.ts";

/** Applies some keys of `service` to its spec. */
export type KeyReader = (
  spec: ServiceSpec,
  service: Section,
  context: ServiceContext,
) => ServiceSpec;

/** The spec with entries appended to a comma-separated label. */
export function withEntries(
  spec: ServiceSpec,
  label: string,
  more: readonly string[],
): ServiceSpec {
  if (more.length === 0) return spec;
  const entries = new Set([...entriesOf(spec.Labels?.[label]), ...more]);
  return { ...spec, Labels: { ...spec.Labels, [label]: [...entries].join(",") } };
}

/** Whether the service runs as a process, not in a container. */
export function isProcess({ Labels }: ServiceSpec): boolean {
  return Labels?.["skep.runtime"] === "process";
}

/** Warns that another setting in the file overrides `key`, as it does for `docker stack`. */
export function warnOverruled(service: Section, key: string, winner: string): void {
  service.warn(
    key,
    `has no effect, because ${winner} says otherwise: remove one of them`,
    "conflicting-options",
  );
}

/** Like {@link warnOverruled}, for a `key` that is stricter than the winner. */
export function refuseOverruled(service: Section, key: string, winner: string): void {
  service.error(
    key,
    `it would not be enforced, because ${winner} says otherwise: remove one of them`,
    "conflicting-options",
  );
}

/**
 * Like {@link isAllowed}, for a value that can also restrict the container. Ignoring it could be unsafe, so without
 * `--allow-privileged` it is an error and not a warning.
 */
export function mustBeAllowed(
  section: Section,
  key: string,
  { allowPrivileged, isCompose }: ServiceContext,
  entry: string,
): boolean {
  if (!allowPrivileged)
    section.error(
      key,
      `"${entry}" is enforced only with ${deployCommand(isCompose)} --allow-privileged, because it can also give access to the node: add that flag, or remove this`,
      "not-supported",
    );
  return allowPrivileged;
}

/** Whether a key that gives access to the node takes effect. If not, a warning names the flag. */
export function isAllowed(
  section: Section,
  key: string,
  { allowPrivileged, isCompose }: ServiceContext,
  entry = "",
): boolean {
  if (!allowPrivileged)
    section.warn(
      key,
      `${entry && `"${entry}" `}has no effect without ${deployCommand(isCompose)} --allow-privileged, because it gives access to the node`,
    );
  return allowPrivileged;
}

/** A normalised absolute container path, without empty components, `.` and `..`. */
export function normalPath(path: string): string {
  const parts: string[] = [];
  for (const part of path.split("/"))
    if (part === "..") parts.pop();
    else if (part !== "" && part !== ".") parts.push(part);
  return `/${parts.join("/")}`;
}
