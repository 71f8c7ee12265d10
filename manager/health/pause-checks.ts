import { serviceName } from "../../contract/views/swarm.ts";
import type { KnownFinding } from "../../contract/api/skep-types.ts";
import { shellWord } from "../../lib/words.ts";
import { aboutNode, on, type Check } from "./check.ts";

/**
 * Finds tasks that count as running, although their containers are paused. Tasks that a running backup has paused are
 * left out: it resumes them.
 */
export const pauses: Check = (facts) => {
  const { tasks = [], services = [], operations = [] } = facts;
  const names = new Map(services.map((service) => [service.ID, serviceName(service)]));
  // Skip processes: only a backup can pause one, and a backup that is being downloaded is not always among the
  // operations.
  const ofProcesses = new Set(
    services.flatMap(({ ID, Spec }) => (Spec.Labels?.["skep.runtime"] === "process" ? ID : [])),
  );
  const inBackup = new Set(
    operations.flatMap(({ Phase, Stopped = [] }) => (Phase === "running" ? Stopped : [])),
  );
  const findings = tasks
    .filter(({ Paused, ServiceID = "" }) => Paused && !ofProcesses.has(ServiceID))
    .filter(
      ({ ServiceID = "", Slot, NodeID }) =>
        !inBackup.has(`${names.get(ServiceID)}.${Slot || NodeID}`),
    )
    .map(({ ID, NodeID = "", ServiceID = "", Status }): KnownFinding => {
      const Subject = aboutNode(facts, NodeID);
      const container = Status.ContainerStatus?.ContainerID?.slice(0, 12) ?? "";
      return {
        Code: "task-paused",
        Level: "warning",
        Subject,
        Cause: `a task of service ${names.get(ServiceID) ?? ServiceID} is paused on node ${Subject.Name}`,
        Evidence: "it counts as running, but does no work and gets no traffic",
        Next: on(facts, Subject, `docker unpause ${shellWord(container)}`),
        TaskID: ID,
      };
    });
  return { passed: "", findings };
};
