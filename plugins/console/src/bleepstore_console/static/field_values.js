// Pages escape the characters of a key that a browser would change. See field_values.py.

const LETTERS = { "\r": "r", "\n": "n", "\0": "z", "\ufdd0": "e" };
const CHARACTERS = Object.fromEntries(Object.entries(LETTERS).map(([character, letter]) => [letter, character]));

export const toField = (text) => text.replace(/[\r\n\0\ufdd0]/g, (character) => `\ufdd0${LETTERS[character]}`);
export const fromField = (value) => value.replace(/\ufdd0([rnze])/g, (_, letter) => CHARACTERS[letter]);

// The body of a request with these pairs of name and text.
export const formBody = (pairs) => new URLSearchParams(pairs.map(([name, text]) => [name, toField(String(text))]));

// The data- attributes of an element.
export const dataOf = (element) => Object.fromEntries(Object.entries(element.dataset).map(([name, value]) => [name, fromField(value)]));
