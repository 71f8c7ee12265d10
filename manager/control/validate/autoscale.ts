import { invalid } from "../../../lib/errors.ts";
import { briefDuration } from "../../../lib/units.ts";
import {
  ClientPolicyExternalPolicy,
  PortProtocol,
  PublishMode,
  type ServiceSpec,
} from "../../../proto/generated.ts";
import { checkMetricUrl } from "./metric-url.ts";

/** Limited because the leader keeps the load history of the whole cool-down in memory. */
const COOL_DOWN_NS_MAX = 3600e9;

/** Checks that a service can be scaled up from zero. */
function checkZero({ autoscale, endpoint, clientPolicy }: ServiceSpec): void {
  if (clientPolicy?.externalPolicy === ClientPolicyExternalPolicy.LOCAL)
    throw invalid(
      "autoscale with min=0 holds clients while there is no task, and external-policy=local refuses them: use min=1",
    );
  const isPublished = endpoint?.ports.some(
    ({ protocol, publishMode }) =>
      protocol === PortProtocol.TCP && publishMode === PublishMode.INGRESS,
  );
  if (!isPublished && !autoscale?.metric)
    throw invalid(
      "autoscale with min=0 needs a TCP port published in ingress mode, or a metric: otherwise nothing triggers a scale-up from zero",
    );
}

export function checkAutoscale(spec: ServiceSpec): void {
  const { autoscale, mode, task } = spec;
  if (!autoscale) return;
  const { replicasMin: min, replicasMax: max, cpuPerCent, memoryPerCent } = autoscale;
  const { connectionsPerTask, coolDownNs, metric } = autoscale;
  if (mode !== undefined && mode !== "replicated")
    throw invalid("autoscale is for replicated services: other modes have no replica count");
  if (max < Math.max(1, min))
    throw invalid(`autoscale needs a max of at least ${Math.max(1, min)}, not ${max}`);
  if (min === 0) checkZero(spec);
  else if (cpuPerCent === 0 && memoryPerCent === 0 && connectionsPerTask === 0 && !metric)
    throw invalid(
      'autoscale needs a target: cpu=70%, memory=80%, connections=50/s or "metric=URL / NUMBER"',
    );
  if (memoryPerCent > 100)
    throw invalid(`autoscale: no task can use ${memoryPerCent}% of its memory limit`);
  if (memoryPerCent > 0 && !task?.resources?.limits?.memoryBytes)
    throw invalid("autoscale by memory needs a memory limit to compare with: set --limit-memory");
  if (coolDownNs < 0 || coolDownNs > COOL_DOWN_NS_MAX)
    throw invalid(
      `the cool-down of autoscale can take ${briefDuration(COOL_DOWN_NS_MAX)} at most, ` +
        `not ${briefDuration(coolDownNs)}`,
    );
  if (!metric) return;
  checkMetricUrl(metric.url, "autoscale");
  if (!(metric.perTask > 0 && Number.isFinite(metric.perTask)))
    throw invalid("autoscale needs to know how much of the metric one task can take");
}
