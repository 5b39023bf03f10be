from tests.simulation.detection import Hunts
from tests.simulation.tiers.scenario import SCENARIO
HUNTS = Hunts(SCENARIO)
