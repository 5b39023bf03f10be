// Shows names so that look-alikes differ. The brokers refuse them for new users, but earlier releases have stored some.

const INVISIBLE = /[\p{C}\p{Default_Ignorable_Code_Point}\u2800]|(?! )\p{Z}/gu;

/** The name with each invisible character as an escape, which a user can read and type. */
export const typable = (name) => name.replace(INVISIBLE, (each) => `\\u{${each.codePointAt(0).toString(16)}}`);

/** As `typable`, and with a mark for each space that a page would hide. */
export const distinct = (name) => typable(name).replace(/(?<=^|User:) +| +$| {2,}/g, (spaces) => "␣".repeat(spaces.length));
