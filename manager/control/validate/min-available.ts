import { invalid } from "../../../lib/errors.ts";
import { UpdateConfigOrder, type ServiceSpec } from "../../../proto/generated.ts";
import { isJob } from "../../../model/workload.ts";

/** Refuses a `skep.min-available` that the service could not meet, or under which it could never be updated. */
export function checkMinAvailable(spec: ServiceSpec): void {
  const { minAvailable } = spec;
  if (minAvailable === 0) return;
  if (isJob(spec))
    throw invalid("skep.min-available is not for jobs, whose tasks are meant to end");
  if (spec.mode !== "replicated") return;
  const replicas = spec.autoscale?.replicasMin ?? spec.replicated.replicas;
  const startsFirst = [spec.update, spec.rollback].every(
    (config) => config?.order === UpdateConfigOrder.START_FIRST,
  );
  if (replicas > minAvailable || (replicas === minAvailable && startsFirst)) return;
  const lack =
    replicas < minAvailable
      ? "fewer than that"
      : "so none could be stopped unless both --update-order and --rollback-order are start-first";
  throw invalid(
    `service ${spec.annotations?.name} needs ${minAvailable} available (skep.min-available) and would have ${replicas} replicas, ${lack}. ` +
      "Keep more replicas, or lower the limit with --min-available (0 removes it)",
  );
}
