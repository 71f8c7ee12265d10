import { taskName } from "../../model/task-name.ts";
import type { MeasuredTasks, NodeNetworkCounts } from "../../worker/index.ts";
import type { BackupSchedule } from "../backup-schedule.ts";
import type { TraceExporter } from "../traces/exporter.ts";
import { counter, gauge, samplesBy, type Family, type Sample } from "./family.ts";

/** The identity of this node; no value outside a swarm. */
export function identityFamily(swarmId: string, nodeId: string): Family {
  const labels = { swarm_id: swarmId, node_id: nodeId };
  const help = "Ids of this node and of its swarm";
  return gauge("swarm_node_info", help, nodeId === "" ? [] : [{ value: 1, labels }]);
}

export function networkFamilies(counts: NodeNetworkCounts | undefined): readonly Family[] {
  return [
    gauge(
      "swarm_node_network_proxy_connections",
      "TCP connections and UDP clients forwarded to tasks",
      counts?.open ?? 0,
    ),
    counter(
      "swarm_node_network_proxy_refused_total",
      "Connections refused because the limit of open connections was reached",
      counts?.refused ?? 0,
    ),
    counter(
      "swarm_node_network_proxy_unreachable_total",
      "Connections closed because no task accepted them",
      counts?.unreachable ?? 0,
    ),
    counter(
      "swarm_node_network_repaired_total",
      "Kernel entries that other programs had changed and swarmd restored",
      counts?.repaired ?? 0,
    ),
    gauge(
      "swarm_node_network_port_troubles",
      "Published ports with a fault that keeps clients from reaching them",
      counts?.portTroubles ?? 0,
    ),
    gauge(
      "swarm_node_network_findings",
      "Faults that the last examination of the node's networks found",
      counts?.findings ?? 0,
    ),
    gauge(
      "swarm_node_network_silent_paths",
      "Paths over overlays to nodes that do not answer, although the managers reach them",
      counts?.silentPaths ?? 0,
    ),
    gauge(
      "swarm_node_network_narrow_paths",
      "Paths over overlays on which only small packets arrive",
      counts?.narrowPaths ?? 0,
    ),
  ];
}

export function usageFamilies({ measured, unmeasured }: MeasuredTasks): readonly Family[] {
  const samples = (
    valueOf: (usage: MeasuredTasks["measured"][number]["usage"]) => number | null,
  ): readonly Sample[] =>
    measured.flatMap(({ task, usage }) => {
      const value = valueOf(usage);
      const labels = { service: task.serviceAnnotations?.name ?? "", task: taskName(task) };
      return value === null ? [] : [{ value, labels }];
    });
  return [
    counter(
      "swarm_task_cpu_seconds_total",
      "CPU time of a task on this node",
      samples(({ cpuNs }) => cpuNs / 1e9),
    ),
    gauge(
      "swarm_task_memory_bytes",
      "Memory in use by a task on this node",
      samples(({ memoryBytes }) => memoryBytes),
    ),
    gauge(
      "swarm_task_memory_limit_bytes",
      "Memory limit of a task on this node, or else the machine's memory",
      samples(({ memoryLimitBytes }) => memoryLimitBytes),
    ),
    counter(
      "swarm_task_network_received_bytes_total",
      "Bytes that a task on this node has received, if it has a network of its own",
      samples(({ networkReceivedBytes }) => networkReceivedBytes),
    ),
    counter(
      "swarm_task_network_sent_bytes_total",
      "Bytes that a task on this node has sent, if it has a network of its own",
      samples(({ networkSentBytes }) => networkSentBytes),
    ),
    gauge(
      "swarm_node_tasks_unmeasured",
      "Running tasks of this node whose usage is missing: too many, or no answer in time",
      unmeasured,
    ),
  ];
}

/** Results of this node's scheduled backups; none without a schedule. */
export function backupFamilies(
  schedule: Pick<BackupSchedule, "counts"> | undefined,
): readonly Family[] {
  if (!schedule?.counts) return [];
  const { made, failed, lastMadeMs } = schedule.counts;
  return [
    counter("swarm_backups_total", "Scheduled backups since the start, by result", [
      { value: made, labels: { result: "made" } },
      { value: failed, labels: { result: "failed" } },
    ]),
    gauge(
      "swarm_backup_last_made_timestamp_seconds",
      "When the newest scheduled backup of the state was made; 0 if there is none",
      lastMadeMs / 1000,
    ),
  ];
}

/** Counts of this node's spans by outcome; no values while tracing is off. */
export function traceFamily(tracer: Pick<TraceExporter, "counts"> | undefined): Family {
  const counts = tracer ? Object.entries(tracer.counts) : [];
  const help = "Spans of traces since the start, by result";
  return counter("swarm_trace_spans_total", help, samplesBy("result", counts));
}
