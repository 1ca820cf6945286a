// Sizes as the command line writes them: the same text as format_bytes in bleepstore/terminal.py.

const UNITS = ["B", "KiB", "MiB", "GiB", "TiB"];

// Python rounds an exact half, such as 1.25, to the even digit. toFixed rounds it up.
function fixed(value, digits) {
  const halves = value * 2 ** (digits + 1);
  const roundsDown = halves % 4 === 1;
  return (roundsDown ? value - 0.01 : value).toFixed(digits);
}

export function size(count) {
  for (const unit of UNITS) {
    if (count < 1023.95) return `${fixed(count, unit === "B" || count >= 99.95 ? 0 : 1)} ${unit}`;
    count /= 1024;
  }
  return `${fixed(count, 1)} PiB`;
}
