import { failedPrecondition } from "../../lib/errors.ts";
import { digestOf } from "../../model/pre-start.ts";
import { hasEnded, isLost } from "../../model/task-state.ts";
import type { Service } from "../../proto/generated.ts";
import type { Transaction } from "../store/transaction.ts";

/**
 * `service` without the failure of an init step of its spec, so that the orchestrator runs that step again. The steps
 * before it have succeeded, and are not repeated.
 * @throws SwarmError `failed-precondition` if the step may still be running
 */
export function withStepRetried(tx: Transaction, service: Service): Service {
  const { preStart: status, spec } = service;
  if (!status?.error || status.digest !== digestOf(spec?.task)) return service;
  const job = tx.view.service.get(status.jobId);
  const [task] = tx.view.task.by("service", status.jobId);
  // If the step's node is lost, a user confirms that the step has ended by removing its job.
  if (task?.nodeId && !hasEnded(task) && (job || !isLost(tx.view.node.get(task.nodeId))))
    throw failedPrecondition(
      `an init step of service ${spec?.annotations?.name} may still be running, so it is not started again: ` +
        (job
          ? `wait for its end, or cancel it with: swarm service rm ${job.spec?.annotations?.name}`
          : "try again when it has stopped"),
    );
  if (job) tx.remove("service", job);
  return { ...service, preStart: { ...status, jobId: "", error: "" } };
}
