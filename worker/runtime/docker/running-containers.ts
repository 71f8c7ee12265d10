import { linked, onAbort } from "../../../lib/abort.ts";
import { NODE_ID_LABEL, TASK_ID_LABEL } from "../../../contract/api/labels.ts";
import { engineCall } from "./engine-client.ts";
import { ALL_SUBJECTS, type EngineEvents, type EngineModules } from "./engine-events.ts";

export interface RunningContainersModules extends Pick<EngineModules, "docker" | "log"> {
  readonly events: Pick<EngineEvents, "subscribe" | "connected">;
}

/** See `Runtime.onRunning`. Whenever events may have been missed, it lists the node's running containers. */
export function watchRunning(
  nodeId: string,
  { docker, events, log }: RunningContainersModules,
  listener: (taskId: string) => void,
  signal: AbortSignal,
): () => void {
  const watch = linked(signal);
  const filters = { label: [`${NODE_ID_LABEL}=${nodeId}`] };
  const list = async (): Promise<void> => {
    if (!events.connected) return;
    try {
      const running = await engineCall(() => docker.listContainers({ filters }), watch.signal);
      for (const { Labels: labels } of running) listener(labels[TASK_ID_LABEL] ?? "");
    } catch (error) {
      log.debug({ err: error }, "the running containers could not be listed");
    }
  };
  const unsubscribe = events.subscribe(ALL_SUBJECTS, (action, taskId) => {
    if (action === "start") listener(taskId);
    else if (action === null) void list();
  });
  onAbort(watch.signal, unsubscribe);
  void list();
  return () => {
    watch.abort();
    watch[Symbol.dispose]();
  };
}
