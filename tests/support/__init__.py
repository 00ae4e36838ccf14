"""Code that the end-to-end tests, the chaos tests and the benchmarks share. cluster.py starts the brokers."""
