/**
 * What Docker needs to run the images of a Skep swarm. Its nodes do not fetch images from each other, and it takes the id in
 * `name@sha256:ID` for the digest of a registry.
 */
import type { Obstacle } from "../../hosts/prerequisites.ts";
import { copyTag, pinnedId } from "../../../contract/api/image.ts";

export interface ImageOnHost {
  readonly hostname: string;
  /** Of the host. */
  readonly architecture: string;
  /** Empty if it does not have the image. */
  readonly id: string;
  /** Whether the engine finds it by the reference of the services, and not only by its id. */
  readonly isNamed: boolean;
  /** `name@sha256:…` in registries. */
  readonly digests: readonly string[];
}

export interface ImageFacts {
  readonly reference: string;
  readonly services: readonly string[];
  /** The hosts on which tasks run it. */
  readonly runningOn: readonly string[];
  readonly hosts: readonly ImageOnHost[];
  /** Whether a registry serves it, with the logins that Docker will have. */
  readonly isPullable: boolean;
}

/** Copies image `id` from host `from` to host `to`, which may be the same. */
export interface ImageCopy {
  readonly id: string;
  readonly from: string;
  readonly to: string;
}

export interface ImagePlan {
  /** Its reference in Docker. */
  readonly name: string;
  readonly copies: readonly ImageCopy[];
  readonly notes: readonly Obstacle[];
  readonly blockers: readonly Obstacle[];
}

/** containerd's image store makes up a digest, which is the id, for an image that no registry has. */
function mayBeBuilt({ id, digests }: ImageOnHost): boolean {
  return digests.every((digest) => pinnedId(digest) === id);
}

/** An image that no registry serves is copied to every host of its architecture, because Docker may choose any. */
export function planImage({
  reference,
  services,
  runningOn,
  hosts,
  isPullable,
}: ImageFacts): ImagePlan {
  const unchanged: ImagePlan = { name: reference, copies: [], notes: [], blockers: [] };
  if (isPullable || hosts.every(({ isNamed }) => isNamed)) return unchanged;
  const Subject = `service ${services.join(", ")}`;
  const isUsed = ({ hostname }: ImageOnHost): boolean => runningOn.includes(hostname);
  const holders = hosts
    .filter(({ id }) => id !== "")
    .toSorted((a, b) => Number(isUsed(b)) - Number(isUsed(a)));
  const [first] = holders;
  if (!first || !holders.every(mayBeBuilt)) {
    const lacking = hosts
      .filter((host) => isUsed(host) && !host.isNamed)
      .map(({ hostname }) => hostname);
    const Cause = `no registry serves ${reference}, and Docker would not find it on ${lacking.join(", ")}`;
    const Remedy =
      "docker login, then add --with-registry-auth; or update the service to an image that can be pulled";
    return { ...unchanged, blockers: lacking.length > 0 ? [{ Subject, Cause, Remedy }] : [] };
  }
  const name = reference.includes("@")
    ? copyTag(reference.replace(/@.*/, ""), first.id)
    : reference;
  const copies = hosts.flatMap((host): readonly ImageCopy[] => {
    const source = host.id
      ? host
      : holders.find(({ architecture }) => architecture === host.architecture);
    const isDone = host.isNamed && name === reference;
    return source && !isDone ? [{ id: source.id, from: source.hostname, to: host.hostname }] : [];
  });
  if (copies.length === 0) return unchanged;
  const Cause = `no registry serves its image, so ${copies.map(({ to }) => to).join(", ")} will get it as ${name}`;
  const Remedy = "before you add nodes to Docker's swarm, push it to a registry";
  return { name, copies, notes: [{ Subject, Cause, Remedy }], blockers: [] };
}
