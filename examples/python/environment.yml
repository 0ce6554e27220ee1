# What the example and "make python" need.
name: countinghouse
channels: [conda-forge]
dependencies:
  - python=3.13
  - pip
  - psycopg=3.2
  - urllib3=2.8
  # Only for the tests:
  - asyncpg=0.31
  - greenlet
  - mypy=1.20
  - numpy
  - pandas=2.3
  - polars=1.44
  - psycopg2=2.9
  - pyarrow=24
  - pyiceberg=0.11
  - pytest=9
  - ruff=0.16
  - sqlalchemy=2.1
  - setuptools
