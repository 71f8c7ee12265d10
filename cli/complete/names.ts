import { send, type Api } from "../../client/api.ts";
import { listVolumes } from "../../client/calls/inventory.ts";
import type { Candidate, NameKind } from "./target.ts";
import { STACK_LABEL } from "../../contract/api/labels.ts";
import { stackFilters } from "../../client/stack/stack-objects.ts";
import { nodeName } from "../../contract/views/swarm.ts";

export async function readCandidates(
  api: Api,
  kind: Exclude<NameKind, "context" | "project-service">,
): Promise<readonly Candidate[]> {
  switch (kind) {
    case "backup":
      return (await send(api, "GET /skep/v1/volume-backups")).Backups.map(({ ID, SourceNode }) => ({
        word: ID,
        about: SourceNode,
      }));
    case "node":
      return (await send(api, "GET /nodes")).map((node) => ({
        word: nodeName(node),
        about: `${node.Spec.Role}, ${node.Status.State}`,
      }));
    case "service":
      return (await send(api, "GET /services")).map((service) => ({
        word: service.Spec.Name ?? service.ID,
        about: service.Spec.TaskTemplate.ContainerSpec?.Image ?? "",
      }));
    case "stack": {
      const query = { filters: stackFilters("") };
      const services = await send(api, "GET /services", { query });
      const names = services.map(({ Spec }) => Spec.Labels?.[STACK_LABEL] ?? "");
      return [...new Set(names)].map((word) => ({ word, about: "" }));
    }
    case "network":
      return (await send(api, "GET /networks")).map(({ Name, Driver }) => ({
        word: Name,
        about: Driver,
      }));
    case "join-token": {
      const tokens = await send(api, "GET /skep/v1/join-tokens");
      return tokens.map(({ ID, Name, Role }) => ({ word: Name ?? ID, about: Role }));
    }
    case "team":
      return (await send(api, "GET /skep/v1/teams")).map(({ Name }) => ({ word: Name, about: "" }));
    case "receiver": {
      const all = await send(api, "GET /skep/v1/receivers");
      return all.map(({ ID, Name, Host }) => ({ word: Name ?? ID, about: Host }));
    }
    case "secret":
    case "config":
      return (await send(api, `GET /${kind}s`)).map(({ Spec }) => ({
        word: Spec.Name,
        about: kind,
      }));
    case "volume": {
      const { Volumes } = await listVolumes(api, { size: false, recorded: true });
      return [...new Set(Volumes.map(({ Name }) => Name))].map((word) => ({ word, about: "" }));
    }
    case "task":
      return (await send(api, "GET /tasks")).map((task) => ({
        word: task.ID,
        about: task.Status.State,
      }));
  }
}
