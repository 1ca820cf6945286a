"""Arguments that mean the same in all commands: buckets and keys, times, and abbreviations of options."""
