import { outdatedTexts, outdatedVolumes } from "../../contract/views/outdated-volumes.ts";
import { nodeName, tasksByService } from "../../contract/views/swarm.ts";
import type { KnownFinding } from "../../contract/api/skep-types.ts";
import { aboutService, type Check } from "./check.ts";

/** Finds services that run with a volume whose options differ from their spec. */
export const volumeOptions: Check = ({ services = [], nodes = [], tasks = [] }) => {
  const byService = tasksByService(tasks);
  const names = new Map(nodes.map((node) => [node.ID, nodeName(node)]));
  const findings = services.flatMap((service): readonly KnownFinding[] => {
    const [first] = outdatedVolumes(service, byService.get(service.ID) ?? [], names);
    if (!first) return [];
    const { cause: Cause, advice: Evidence, next: Next } = outdatedTexts(first);
    const Subject = aboutService(service);
    return [{ Code: "volume-options-outdated", Level: "warning", Subject, Cause, Evidence, Next }];
  });
  return { passed: "", findings };
};
