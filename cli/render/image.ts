/** Shortens an image name: without `docker.io/library/`, and without its digest. */
export function familiarImage(image: string): string {
  return image
    .replace(/^(?:docker\.io|index\.docker\.io)\//, "")
    .replace(/^library\//, "")
    .replace(/@sha256:[0-9a-f]{64}$/, "");
}

/** Truncates `text` to `columns` characters, the last one an ellipsis. */
export function ellipsis(text: string, columns: number): string {
  const characters = Array.from(text);
  return characters.length <= columns ? text : `${characters.slice(0, columns - 1).join("")}…`;
}
