/** The image of a service whose tasks are processes. */
export const PROCESS_IMAGE = "process";

/** Docker Hub's key in docker's configuration file. */
export const DOCKER_HUB = "https://index.docker.io/v1/";

/** Adds the tag `latest` to an image that has neither tag nor digest. */
export function withDefaultTag(image: string): string {
  const name = image.slice(image.lastIndexOf("/") + 1);
  return name.includes(":") || image.includes("@") ? image : `${image}:latest`;
}

/** The registry that a key of docker's configuration, such as `https://HOST/v1/`, stands for. */
export function registryAt(address: string): string {
  const [host = ""] = address.replace(/^https?:\/\//, "").split("/");
  return host === "docker.io" || host === "index.docker.io" ? DOCKER_HUB : host;
}

/** The registry of an image: the first part of its name if that looks like a host. */
export function registryOf(image: string): string {
  const [first = "", ...rest] = image.split("/");
  const isHost = rest.length > 0 && (/[.:]/.test(first) || first === "localhost");
  return isHost ? registryAt(first) : DOCKER_HUB;
}

/**
 * The digest in `name@sha256:…`, or an id by itself; undefined for a tag. An image that comes from no registry has its id
 * in the place of the digest.
 */
export function pinnedId(image: string): string | undefined {
  return /(?:^|@)(sha256:[0-9a-f]{64})$/.exec(image)?.[1];
}

/** The repository and the tag of `name:tag`. */
export function splitTag(name: string): readonly [string, string] {
  const tagged = withDefaultTag(name);
  const at = tagged.lastIndexOf(":");
  return [tagged.slice(0, at), tagged.slice(at + 1)];
}

/** A reference without its tag and digest. */
export function repositoryIn(reference: string): string {
  return reference.replace(/@.*/, "").replace(/:[^/]*$/, "");
}

/** The name that an image keeps on the nodes that it was sent to, wherever its own tag moves later. */
export function copyTag(name: string, id: string): string {
  return `${splitTag(name)[0]}:skep-${id.replace("sha256:", "").slice(0, 12)}`;
}

/** The name by which a node finds a copy again that was sent under the digest of a manifest, which its engine does not keep. */
export function aliasTag(name: string, digest: string): string {
  return `${splitTag(name)[0]}:skep-${digest.replace("sha256:", "")}`;
}

/** Whether {@link copyTag} or {@link aliasTag} has made the name. */
export function isCopyTag(name: string): boolean {
  return /:skep-(?:[0-9a-f]{12}|[0-9a-f]{64})$/.test(name);
}

/** The name under which a project's last build waits on a node until it is deployed. `digest` has 8 digits. */
export function buildTag(name: string, digest: string): string {
  return `${splitTag(nameIn(name))[0]}:skep-built-${digest}`;
}

export function isBuildTag(name: string): boolean {
  return /:skep-built-[0-9a-f]{8}$/.test(name);
}

/** The name and tag in a reference; empty for an id. */
export function nameIn(reference: string): string {
  return reference.startsWith("sha256:") ? "" : withDefaultTag(reference.replace(/@.*/, ""));
}

/** The name and tag in a reference as an engine lists them, without Docker Hub's prefixes. */
export function listedName(reference: string): string {
  return nameIn(reference).replace(/^(?:docker\.io\/)?(?:library\/)?/, "");
}

/** The reference to the image `id` under `name`, which may be empty. */
export function pinnedTo(name: string, id: string): string {
  return name === "" ? id : `${name}@${id}`;
}
