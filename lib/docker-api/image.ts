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
