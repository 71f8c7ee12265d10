/** Changes of a single part of a service. */
import { mapContainers, withContainer } from "../../contract/api/extra-containers.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import type { Requests } from "../api.ts";
import { readModifyWrite, type Retrying } from "./read-modify-write.ts";
import { readService, writeService, type WriteOptions } from "./services.ts";

/** Applies `edit` to the current spec and writes it. Returns the service's id and the manager's warnings. */
export function editService(
  api: Requests,
  name: string,
  edit: (spec: ServiceSpec) => ServiceSpec | Promise<ServiceSpec>,
  retrying: Retrying,
  options?: WriteOptions,
): Promise<{ readonly id: string; readonly warnings: readonly string[] }> {
  return readModifyWrite(async () => {
    const service = await readService(api, name);
    const warnings = await writeService(api, service, await edit(service.Spec), options);
    return { id: service.ID, warnings };
  }, retrying);
}

/** The spec with the secret or config of id `old` replaced, at the same path, in every container. */
export function withReplaced(
  spec: ServiceSpec,
  old: string,
  { ID, Name }: { readonly ID: string; readonly Name: string },
): ServiceSpec {
  return mapContainers(spec, (container) => {
    const { Secrets, Configs } = container.TaskTemplate.ContainerSpec ?? {};
    return withContainer(container, {
      ...(Secrets && {
        Secrets: Secrets.map((one) =>
          one.SecretID === old ? { ...one, SecretID: ID, SecretName: Name } : one,
        ),
      }),
      ...(Configs && {
        Configs: Configs.map((one) =>
          one.ConfigID === old ? { ...one, ConfigID: ID, ConfigName: Name } : one,
        ),
      }),
    });
  });
}
