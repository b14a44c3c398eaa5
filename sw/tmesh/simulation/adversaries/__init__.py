"""Byzantine agents for simulations and tests, and the lies that they tell."""
