import { withContainer } from "../../contract/api/extra-containers.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import { linesOf } from "../../lib/text-file.ts";
import { listOf } from "../document.ts";
import { readDotEnv } from "../dot-env.ts";
import type { Section } from "../section.ts";
import type { ServiceContext } from "../service-context.ts";
import { isAllowed, isProcess } from "./edit.ts";

/** `group_add`. A process gets those groups' permissions on the node. */
export function withGroups(
  spec: ServiceSpec,
  service: Section,
  context: ServiceContext,
): ServiceSpec {
  const Groups = service.texts("group_add").filter((group) => group !== "");
  if (Groups.length === 0 || (isProcess(spec) && !isAllowed(service, "group_add", context)))
    return spec;
  return withContainer(spec, { Groups });
}

/** `dns_opt`. */
export function withDnsOptions(spec: ServiceSpec, service: Section): ServiceSpec {
  const Options = service.texts("dns_opt");
  if (Options.length === 0) return spec;
  return withContainer(spec, {
    DNSConfig: { ...spec.TaskTemplate.ContainerSpec?.DNSConfig, Options },
  });
}

/** The key and value in a line of a `label_file`; undefined for a comment or an empty line. */
export function labelOfLine(line: string): readonly [string, string] | undefined {
  const [, key, value = ""] = /^([^#=\s][^=]*)(?:=(.*))?$/s.exec(line.trim()) ?? [];
  return key === undefined
    ? undefined
    : [key.trim(), value.trim().replace(/^(["'])(.*)\1$/s, "$2")];
}

/** `label_file`: lines of `KEY=value`, for the keys that `labels` does not have. */
export function withLabelFiles(
  spec: ServiceSpec,
  service: Section,
  context: ServiceContext,
): ServiceSpec {
  const labels = new Map<string, string>();
  const files = listOf(service.value("label_file"));
  for (const [index, path] of service.texts("label_file").entries()) {
    const text = context.readText(path, files[index]?.at ?? service.at);
    if (text === undefined) service.error("label_file", `there is no file ${path}`);
    const entries = context.isCompose
      ? readDotEnv(text ?? "", path, (name) => labels.get(name), context.problems)
      : linesOf(text ?? "").map(labelOfLine);
    for (const entry of entries) if (entry) labels.set(entry[0], entry[1]);
  }
  if (labels.size === 0) return spec;
  return withContainer(spec, {
    Labels: { ...Object.fromEntries(labels), ...spec.TaskTemplate.ContainerSpec?.Labels },
  });
}
