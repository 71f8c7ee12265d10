import { plainLabels } from "../../contract/views/containers.ts";
import { shortId } from "../../lib/ids.ts";
import type { Service } from "../../contract/api/service-types.ts";
import { byName } from "../../lib/by-name.ts";
import { familiarImage } from "./image.ts";
import { labelText } from "./labels.ts";
import { OBJECT, type Listing, type Row } from "./listing.ts";
import { formatPorts } from "../../client/views/ports.ts";
import { isStopped } from "../../contract/views/stopped.ts";
import { updateStateText } from "../../contract/views/state-texts.ts";

export const SERVICE_LISTING: Listing<Service> = {
  table: "{{.ID}}\t{{.Name}}\t{{.Mode}}\t{{.Replicas}}\t{{.Image}}\t{{.Ports}}",
  headers: {
    ID: "ID",
    Name: "NAME",
    Mode: "MODE",
    Replicas: "REPLICAS",
    Image: "IMAGE",
    Ports: "PORTS",
  },
  quiet: "{{.ID}}",
  wide: {
    UPDATE: updateStateText,
    CONSTRAINTS: ({ Spec }) => Spec.TaskTemplate.Placement?.Constraints?.join(", ") ?? "",
    LABELS: ({ Spec }) => labelText(plainLabels(Spec)),
  },
};

/** Rows sorted by name. */
export function serviceRows(services: readonly Service[]): readonly Row[] {
  return services
    .toSorted((a, b) => byName(a.Spec.Name ?? "", b.Spec.Name ?? ""))
    .map((service) => ({
      [OBJECT]: service,
      ID: shortId(service.ID),
      Name: service.Spec.Name ?? "",
      Mode: modeName(service),
      Replicas: replicas(service),
      Image: familiarImage(service.Spec.TaskTemplate.ContainerSpec?.Image ?? ""),
      Ports: formatPorts(
        service.Endpoint?.Ports?.filter((port) => port.PublishMode !== "host") ?? [],
      ),
    }));
}

/** `replicated`, `global`, `replicated job` or `global job`. */
export function modeName({ Spec: { Mode } }: Pick<Service, "Spec">): string {
  if (Mode?.Global) return "global";
  if (Mode?.ReplicatedJob) return "replicated job";
  if (Mode?.GlobalJob) return "global job";
  return "replicated";
}

function replicas({ Spec, ServiceStatus: status }: Service): string {
  const running = `${status?.RunningTasks ?? 0}/${status?.DesiredTasks ?? 0}`;
  if (isStopped(Spec)) return `${running} (stopped)`;
  const job = Spec.Mode?.ReplicatedJob;
  if (job) {
    const total = job.TotalCompletions ?? job.MaxConcurrent ?? 1;
    return `${running} (${status?.CompletedTasks ?? 0}/${total} completed)`;
  }
  if (Spec.Mode?.Replicated && status?.CompletedTasks)
    return `${running} (${status.CompletedTasks}/${status.DesiredTasks} completed)`;
  if (Spec.Mode?.GlobalJob) {
    const total = (status?.DesiredTasks ?? 0) + (status?.CompletedTasks ?? 0);
    return `${running} (${status?.CompletedTasks ?? 0}/${total} completed)`;
  }
  if (status?.NotReadyTasks) return `${running} (${status.NotReadyTasks} not ready)`;
  const most = Spec.TaskTemplate.Placement?.MaxReplicas ?? 0;
  return most > 0 ? `${running} (max ${most} per node)` : running;
}
