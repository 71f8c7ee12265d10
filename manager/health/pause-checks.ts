import { serviceName } from "../../contract/views/swarm.ts";
import type { KnownFinding } from "../../contract/api/skep-types.ts";
import { shellWord } from "../../lib/words.ts";
import { aboutNode, on, type Check } from "./check.ts";

/** Finds tasks that count as running, although their containers are paused. A backup resumes its own. */
export const pauses: Check = (facts) => {
  const { tasks = [], services = [], operations = [] } = facts;
  const names = new Map(services.map((service) => [service.ID, serviceName(service)]));
  // Only a backup pauses a process, and a download is not always among the operations.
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
  return { well: "", findings };
};
