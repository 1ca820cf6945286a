# PostgreSQL, and the libraries that pgBackRest needs beside it; conda-forge has not pgBackRest itself.
channels: [conda-forge]
dependencies:
  - postgresql=17.6
  - bzip2=1.0.8
  - libssh2=1.11.1
  - libxml2=2.13.9
