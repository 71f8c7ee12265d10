import { filtersQuery, type Api } from "../../client/api.ts";
import { listVolumes } from "../../client/calls/inventory.ts";
import { nameOfNode } from "../../client/calls/names.ts";
import { listVolumeBackups } from "../../client/calls/volume-backups.ts";
import type { Receiver } from "../../lib/docker-api/notify-types.ts";
import type { Service } from "../../lib/docker-api/service-types.ts";
import type { JoinToken } from "../../lib/docker-api/skep-types.ts";
import type { SecretOrConfig, Network, Node, Task } from "../../lib/docker-api/types.ts";
import type { Candidate, NameKind } from "./target.ts";
import { NAMESPACE_LABEL } from "../../client/compose/objects.ts";
import { stackFilters } from "../../client/stack/stack-objects.ts";

/** Reads the names of all objects of `kind` in the cluster. */
export async function readCandidates(
  api: Api,
  kind: Exclude<NameKind, "context">,
): Promise<readonly Candidate[]> {
  const list = <T>(): Promise<T[]> => api.request<T[]>({ method: "GET", path: `/${kind}s` });
  switch (kind) {
    case "backup":
      return (await listVolumeBackups(api)).Backups.map(({ ID, SourceNode }) => ({
        word: ID,
        about: SourceNode,
      }));
    case "node":
      return (await list<Node>()).map((node) => ({
        word: nameOfNode(node),
        about: `${node.Spec.Role}, ${node.Status.State}`,
      }));
    case "service":
      return (await list<Service>()).map((service) => ({
        word: service.Spec.Name ?? service.ID,
        about: service.Spec.TaskTemplate.ContainerSpec?.Image ?? "",
      }));
    case "stack": {
      const query = { filters: filtersQuery(stackFilters("")) };
      const services = await api.request<Service[]>({ method: "GET", path: "/services", query });
      const names = services.map(({ Spec }) => Spec.Labels?.[NAMESPACE_LABEL] ?? "");
      return [...new Set(names)].map((word) => ({ word, about: "" }));
    }
    case "network":
      return (await list<Network>()).map(({ Name, Driver }) => ({ word: Name, about: Driver }));
    case "join-token": {
      const path = "/skep/v1/join-tokens";
      const tokens = await api.request<JoinToken[]>({ method: "GET", path });
      return tokens.map(({ ID, Name, Role }) => ({ word: Name ?? ID, about: Role }));
    }
    case "receiver": {
      const all = await api.request<Receiver[]>({ method: "GET", path: "/skep/v1/receivers" });
      return all.map(({ ID, Name, Host }) => ({ word: Name ?? ID, about: Host }));
    }
    case "secret":
    case "config":
      return (await list<SecretOrConfig>()).map(({ Spec }) => ({ word: Spec.Name, about: kind }));
    case "volume": {
      const { Volumes } = await listVolumes(api, { size: false, recorded: true });
      return [...new Set(Volumes.map(({ Name }) => Name))].map((word) => ({ word, about: "" }));
    }
    case "task":
      return (await list<Task>()).map((task) => ({ word: task.ID, about: task.Status.State }));
  }
}
