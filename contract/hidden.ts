/** What a viewer gets in place of a value that may be a password. The API refuses a request that contains it. */
export const HIDDEN = "<hidden-from-viewers>";

/** Whether some value in an object of the API is hidden. */
export function hasHiddenValues(object: object): boolean {
  return JSON.stringify(object).includes(HIDDEN);
}
