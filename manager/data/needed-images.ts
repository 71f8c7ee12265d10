import { splitTag } from "../../lib/docker-api/image.ts";
import { codec } from "../../proto/codec.ts";
import type { NodeImage, TaskSpec } from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";

/** Digits of an id in the tag of a copy. */
const SHORT_ID_LENGTH = 12;

/** The images of all services, of what they can be rolled back to, and of all tasks. */
function referencesIn(view: StoreView): readonly string[] {
  const references = new Set<string>();
  const add = (spec: TaskSpec | null | undefined): void => {
    if (spec?.runtime === "container") references.add(spec.container.image);
  };
  for (const { spec, previousSpec, revisions } of view.service.all()) {
    add(spec?.task);
    add(previousSpec?.task);
    for (const revision of revisions) add(codec("ServiceSpec").decode(revision.spec).task);
  }
  for (const task of view.task.all()) add(task.spec);
  return [...references];
}

function repositoryOf(name: string): string {
  return splitTag(name)[0].replace(/^(?:docker\.io\/)?(?:library\/)?/, "");
}

/** Whether `reference` may mean the image. A name that is not pinned may mean any image of its repository. */
function mayMean(reference: string, { id, tags }: NodeImage): boolean {
  const digits = id.replace("sha256:", "");
  if (reference.includes(digits.slice(0, SHORT_ID_LENGTH))) return true;
  if (digits.startsWith(reference.replace("sha256:", ""))) return true;
  return (
    !reference.includes("@") && tags.some((tag) => repositoryOf(tag) === repositoryOf(reference))
  );
}

/** The ids of those `images` that nothing in the swarm can need any more. */
export function unneededImages(view: StoreView, images: readonly NodeImage[]): readonly string[] {
  const references = referencesIn(view);
  return images
    .filter((image) => !references.some((reference) => mayMean(reference, image)))
    .map(({ id }) => id);
}
