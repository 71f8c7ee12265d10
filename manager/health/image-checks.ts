import { serviceName } from "../../contract/views/swarm.ts";
import type { KeptImage } from "../../contract/api/data-types.ts";
import { nameIn } from "../../contract/api/image.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { KnownFinding } from "../../contract/api/skep-types.ts";
import { shellWord } from "../../lib/words.ts";
import { aboutNode, aboutService, type Check } from "./check.ts";
import type { Facts } from "./facts.ts";
import { containersIn, MAIN_CONTAINER } from "../../contract/api/extra-containers.ts";
import { deployCommand } from "../../contract/deploy-command.ts";
import { imageOf } from "../../contract/views/images.ts";
import { isInComposeMode } from "../../contract/views/mode.ts";

/** What is wrong with an image; undefined if nothing is. `user` is what needs it. */
function troubleOf(
  { Image, NodeIDs, Error: error }: KeptImage,
  user: string,
  facts: Facts,
): Pick<KnownFinding, "Code" | "Cause" | "Evidence" | "Next"> | undefined {
  const image = `the image ${nameIn(Image) || Image} of ${user}`;
  const holders = NodeIDs.map((id) => aboutNode(facts, id).Name).join(" and ");
  const isDown = (id: string): boolean =>
    facts.nodes?.find(({ ID }) => ID === id)?.Status.State === "down";
  const Next = `swarm image ls ${shellWord(Image)}`;
  if (NodeIDs.length === 0) {
    const Evidence = `${Image} came from no registry, and its last copy was removed`;
    return { Code: "image-missing", Cause: `no node has ${image}`, Evidence, Next };
  }
  if (NodeIDs.every(isDown)) {
    const Cause = `${image} is only on nodes that are down`;
    return {
      Code: "image-unreachable",
      Cause,
      Evidence: `it is on ${holders}`,
      Next: "swarm node ls",
    };
  }
  if (error === undefined) return undefined;
  return { Code: "image-not-copied", Cause: `${image} has no second copy`, Evidence: error, Next };
}

function findingsOf(
  service: Service,
  container: string,
  kept: ReadonlyMap<string, KeptImage>,
  facts: Facts,
): readonly KnownFinding[] {
  const name = serviceName(service);
  const Subject = aboutService(service);
  const [current, previous] = [service.Spec, service.PreviousSpec].map((spec) =>
    kept.get(imageOf(containersIn(spec).get(container))),
  );
  const isMain = container === MAIN_CONTAINER;
  const user = isMain ? `service ${name}` : `container ${container} of service ${name}`;
  const now = current && troubleOf(current, user, facts);
  if (now?.Code === "image-missing") {
    const image = shellWord(nameIn(imageOf(service.Spec)) || "IMAGE");
    const deploy = deployCommand(isInComposeMode(service.Spec));
    const Next = !isMain
      ? `build it again, and deploy the service with it: ${deploy} --build`
      : `build it again, then: swarm image push ${image} && swarm service update --image ${image} ${name}`;
    return [{ ...now, Level: "warning", Subject, Next }];
  }
  if (now) return [{ ...now, Level: "warning", Subject }];
  const before = previous && troubleOf(previous, `a rollback of ${user}`, facts);
  return before ? [{ ...before, Level: "note", Subject }] : [];
}

/** Finds images that exist only on nodes, and that the next start of a task or a rollback may not get. */
export const images: Check = (facts) => {
  const kept = new Map(facts.keptImages?.map((one) => [one.Image, one]));
  const findings = (facts.services ?? []).flatMap((service) => {
    const names = [service.Spec, service.PreviousSpec].flatMap((spec) => [
      ...containersIn(spec).keys(),
    ]);
    return [...new Set(names)].flatMap((name) => findingsOf(service, name, kept, facts));
  });
  return { passed: "", findings };
};
