/**
 * A placeholder stands for a value that is not stored with a stack. Files that contain placeholders can still be loaded and
 * compared, but a placeholder is never deployed. It has only letters and digits, so it survives parsing as a path or a command.
 */
const PLACEHOLDER = /skepq[hu]((?:[0-9a-f]{2})+)q/g;

/** Stands for a value that was set, and not empty. `what` describes it, as in `the variable KEY`. */
export function hiddenValue(what: string): string {
  return `skepqh${Buffer.from(what).toString("hex")}q`;
}

/** Stands for a value that may also have been unset. */
export function unknownValue(what: string): string {
  return hiddenValue(what).replace("skepqh", "skepqu");
}

export function isUnknown(value: string): boolean {
  return /^skepqu[0-9a-f]+q$/.test(value);
}

/** The descriptions of the placeholders in a text or in JSON. */
export function placeholdersIn(value: unknown): readonly string[] {
  const found = [...(JSON.stringify(value) ?? "").matchAll(PLACEHOLDER)];
  return [...new Set(found.map(([, hex = ""]) => Buffer.from(hex, "hex").toString()))];
}

/** A message with descriptions instead of placeholders. */
export function describePlaceholders(text: string): string {
  const short = text.replaceAll(/(?:\/skepqu[0-9a-f]+q){2,}/g, ".");
  return short.replaceAll(PLACEHOLDER, (found) => `<${placeholdersIn(found).join()}>`);
}
