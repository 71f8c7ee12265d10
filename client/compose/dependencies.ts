import { depthFirst } from "../../lib/depth-first.ts";
import type { Section } from "./section.ts";
import type { ServiceContext } from "./service-context.ts";

const CONDITIONS: Readonly<Record<string, string>> = {
  service_started: "started",
  service_healthy: "healthy",
  service_completed_successfully: "completed",
};

/** `depends_on` as the label that makes the swarm start services in order. */
export function dependenciesOf(service: Section, context: ServiceContext): string {
  const value = service.value("depends_on");
  if (!value) return "";
  const gate = (name: string, condition = "started"): readonly string[] => {
    if (context.hasService(name))
      return [`${context.stack}_${name}${condition === "started" ? "" : `:${condition}`}`];
    const [profile] = context.profilesOf(name);
    const why = profile === undefined ? "" : ` without its profile: add --profile ${profile}`;
    service.error("depends_on", `there is no service ${name}${why}`);
    return [];
  };
  if (value.kind !== "mapping")
    return service
      .texts("depends_on")
      .flatMap((name) => gate(name))
      .join(",");
  const dependencies = [...service.sections("depends_on")].flatMap(([name, section]) => {
    const given = section.text("condition") ?? "service_started";
    const condition = Object.hasOwn(CONDITIONS, given) ? CONDITIONS[given] : undefined;
    if (condition === undefined)
      section.error(
        "condition",
        `"${given}" is not valid: use ${Object.keys(CONDITIONS).join(", ")}`,
      );
    const isRequired = section.flag("required") ?? true;
    section.flag("restart");
    section.finish();
    return !isRequired && !context.hasService(name) ? [] : gate(name, condition);
  });
  return dependencies.join(",");
}

function neededBy(service: Section): readonly string[] {
  const value = service.value("depends_on");
  return value?.kind === "mapping" ? [...value.entries.keys()] : service.texts("depends_on");
}

/** A dependency cycle: each service waits for the next, and the last for the first; undefined if there is none. */
export function findCircle(services: ReadonlyMap<string, Section>): readonly string[] | undefined {
  const needed = (name: string): readonly string[] => {
    const service = services.get(name);
    return service ? neededBy(service) : [];
  };
  return depthFirst(services.keys(), needed).cycle;
}
